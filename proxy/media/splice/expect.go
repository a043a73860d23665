package splice

// MaxLead bounds the bytes of headers that a caller keeps until Expect accepts a frame.
const MaxLead = maxLeadHeaders

// Expect is [Timeline.Preview] for a caller that keeps a lead of one frame by itself. It reports
// whether the next feed can start at m. It cannot tell identical key frames apart.
func (t *Timeline) Expect(m Message) bool {
	var l Lead
	t.Preview(&l, m)
	if l.begun {
		t.cutLead(&l)
	}
	return l.begun
}
