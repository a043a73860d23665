package hls

// Size returns the bytes of the entry's texts, which an origin or a viewer can make long. The cache
// counts them.
func (e *entry) Size() int {
	const perField = 32 // bytes
	size := len(e.viewerQuery) + len(e.location) + len(e.query) + len(e.preloadKey) + len(e.selection)
	for _, name := range e.vary {
		size += perField + len(name)
	}
	for _, field := range e.header {
		size += perField + len(field.Name) + len(field.Value)
	}
	return size
}
