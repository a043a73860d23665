package rtmpwire

// Encoder collects messages as chunks, for an event loop. Each message has a full header, so it
// depends on no earlier chunk. It is not safe for concurrent use.
type Encoder struct {
	size int
	out  *buffer
}

// NewEncoder returns an encoder for a chunk size that the other end knows.
func NewEncoder(chunkSize int) Encoder { return Encoder{size: chunkSize} }

// Queue copies a message.
func (e *Encoder) Queue(m *Message) {
	const usual = 64 << 10 // bytes; most reads fit, so one buffer stays in the processor's cache
	headers := maxHeader * (1 + len(m.Body)/e.size)
	e.out = e.out.grown(max(e.Len()+headers+len(m.Body), usual))
	e.out.bytes = m.AppendChunks(e.out.bytes, e.size)
}

// Len returns the number of queued bytes.
func (e *Encoder) Len() int {
	if e.out == nil {
		return 0
	}
	return len(e.out.bytes)
}

// Flush passes any queued bytes to write, which must not keep them.
func (e *Encoder) Flush(write func([]byte)) {
	if e.out != nil {
		write(e.out.bytes)
		e.out.release()
		e.out = nil
	}
}
