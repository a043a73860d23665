package sessions

import "time"

// Publishers is what some peers know about the publishers of a stream.
type Publishers struct {
	Oldest     time.Time // when the oldest one started, by this peer's clock; zero: none is known
	Incomplete bool      // a peer did not answer, so there may be others
}

// PublishersAmong describes the publishers among the sessions of a stream, without those that have hung up.
func PublishersAmong(entries []*Entry) (p Publishers) {
	for _, e := range entries {
		if e.Request.Publish && !e.meter.HasHungUp() {
			p.Add(e.Started)
		}
	}
	return p
}

// Add notes a publisher.
func (p *Publishers) Add(started time.Time) {
	if !p.Any() || started.Before(p.Oldest) {
		p.Oldest = started
	}
}

// Any reports whether a publisher is known.
func (p Publishers) Any() bool { return !p.Oldest.IsZero() }

// StartedBefore reports whether a publisher is known that started before a time.
func (p Publishers) StartedBefore(t time.Time) bool { return p.Any() && p.Oldest.Before(t) }
