package quality

import (
	"slices"

	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/sessions"
)

// After a hot restart, the old process still serves its sessions, but the new one answers for the peer. So
// the old monitor only reads its meters, and the new one judges the readings as if they were its own.

// mediaTicks is how many ticks pass between two descriptions of an inherited stream's media.
const mediaTicks = 5

// Readings is what a monitor has read in one tick, by session id. Its field names, and those of its parts,
// belong to the hot restart protocol.
type Readings struct {
	Sources map[uint64][]SourceReading
	Media   map[uint64]describe.Media // of all sources, or nil in most ticks
	Viewers map[uint64]meter.Trend    // only those with a lag or bad readings

	Failures []outcome.Group
}

// handover is a monitor's part in hot restarts. A process that is replaced in turn has both roles.
type handover struct {
	send      func(Readings) // to the successor; nil: there is none
	forwarded int            // ticks so far

	// From the predecessor.
	sources map[uint64][]SourceReading // since the last tick
	media   map[uint64]describe.Media
	viewers map[uint64]meter.Trend
}

// Forward makes the monitor send its readings to a successor from now on, and judge nothing.
func (m *Monitor) Forward(send func(Readings)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handover.send = send
}

// Flush tells the successor how the last sessions have ended. Call it after Forward, before the process exits.
func (m *Monitor) Flush() {
	m.mu.Lock()
	send := m.handover.send
	m.mu.Unlock()

	send(Readings{Failures: m.config.Outcomes.Failures()})
}

// Inherit takes the readings of a predecessor. The table must have mirrors of its sessions.
func (m *Monitor) Inherit(r Readings) {
	m.mu.Lock()
	defer m.mu.Unlock()
	h := &m.handover
	if h.sources == nil {
		h.sources = make(map[uint64][]SourceReading)
	}
	for id, readings := range r.Sources {
		h.sources[id] = append(h.sources[id], readings...)
	}
	if r.Media != nil {
		h.media = r.Media
	}
	h.viewers = r.Viewers
	m.config.Outcomes.Inherit(r.Failures)
}

// inherit tells a new source that its stream has sound. If it is silent now, it is then not taken for one with rare pictures.
func (s *source) inherit(media describe.Media) {
	if slices.ContainsFunc(media.Tracks, func(t describe.Track) bool { return t.Kind == describe.Audio }) {
		s.frames[meter.Audio] = paceFrames
	}
}

// collect reads the sources, and returns what sends all readings without the lock.
func (m *Monitor) collect(entries []*sessions.Entry, at moment) (forward func()) {
	r := Readings{Sources: make(map[uint64][]SourceReading), Viewers: make(map[uint64]meter.Trend)}
	r.Failures = m.config.Outcomes.Failures()
	if m.handover.forwarded%mediaTicks == 0 {
		r.Media = make(map[uint64]describe.Media)
	}
	m.handover.forwarded++
	for _, e := range entries {
		trend := e.Meter().Trend
		switch {
		case !e.IsViewer() && m.isMeasured(e):
			r.Sources[e.ID] = m.readings(e, at)
			if r.Media != nil {
				r.Media[e.ID] = m.media(e)
			}
		case trend.Lag > 0, trend.Score > 0:
			r.Viewers[e.ID] = trend
		}
	}
	clear(m.handover.sources)
	clear(m.streams)
	send := m.handover.send
	return func() { send(r) }
}
