package quality

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/meter"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/sessions"
)

// The router tells the ledger of the clients that are refused or cut. This file adds those that stay connected
// and get nothing. Waiting viewers are counted by the encoder's peer, which alone knows that there is media.

const (
	// startLimit is how long a new viewer may get nothing. Without sound, it may wait 10 s for a key frame.
	startLimit = 11 * time.Second
	// waitingTicks is about as long, because it takes up to 5 s to see that a viewer's media has stopped.
	waitingTicks = 7
	// absentTicks is how long an encoder may be without an origin. A failover takes less.
	absentTicks = 6
)

// countWaits adds a tick for each viewer whose media has stopped, and forgets all others.
func (m *Monitor) countWaits(entries []*sessions.Entry) {
	before := m.waited
	m.waited = make(map[uint64]int, len(before))

	for _, e := range entries {
		if e.Meter().Trend.Supply == meter.Waiting {
			m.waited[e.ID] = before[e.ID] + 1
		}
	}
}

// countClient adds an encoder or a viewer to the served or the waiting.
func (m *Monitor) countClient(s *stream, e *sessions.Entry, now time.Time) {
	if m.isWaiting(e, now) {
		s.waiting++
	} else if e.Bytes() > 0 {
		m.served++
	}

	if e.Request.Publish && e.Bytes() > 0 {
		m.config.Outcomes.NoteEncoder(now.Sub(e.Started))
	}
}

// isWaiting is false for WebRTC, where a viewer that has left looks the same. An HLS viewer waits only while it asks.
func (m *Monitor) isWaiting(e *sessions.Entry, now time.Time) bool {
	if e.Request.Publish || e.Request.Kind.IsNegotiated() {
		return false
	}

	hasNotStarted := awaitsFirstByte(e) && !e.PlaysHLS() && now.Sub(e.Started) >= startLimit

	return hasNotStarted || m.waited[e.ID] >= waitingTicks
}

// noteWaiting tells the ledger of the waiting clients of a stream that is published here.
func (m *Monitor) noteWaiting(name lb.Stream, s *stream, now time.Time) {
	if !s.isPublished() || s.source == nil {
		return
	}

	w := s.source.window()
	isSilent := func(past sample) bool { return past.silence.duration() >= soundPatience }
	isHeldUp := func(past sample) bool { return past.has(originAbsent) || (past.has(pushedBack) && isSilent(past)) }
	if w.last(absentTicks).count(isHeldUp) == absentTicks {
		m.config.Outcomes.NoteWaitingEncoder(&s.entry.Request, s.entry.Origin().Name())
	}

	// SRS sends its players several frames at a time, so silent slides reach them only now and then.
	isStill := func(past sample) bool { return past.pictures < 2 }
	isSparse := s.source.hasPictures && !s.source.hasSound && w.count(isStill) > 2
	if len(w) < windowSize || w.count(isSilent) > 0 || isSparse {
		return
	}

	viewers, where := m.waitingViewers(s, now)
	if viewers > 0 {
		m.config.Outcomes.NoteWaitingViewers(name, viewers, nameSome(where))
	}
}

// waitingViewers uses only fresh answers of other peers. Older ones may be from before the encoder began to send.
func (m *Monitor) waitingViewers(s *stream, now time.Time) (viewers int, where []string) {
	if s.concern == nil {
		return int(s.waiting), []string{m.config.Node}
	}
	if now.Sub(s.concern.answeredAt) > 2*time.Second {
		return 0, nil
	}

	for _, p := range append([]Part{{peer: m.config.Node, Waiting: int(s.waiting)}}, s.concern.others...) {
		if p.Waiting > 0 {
			viewers += p.Waiting
			where = append(where, p.peer)
		}
	}

	return viewers, where
}

func sumClients(answers []Answer) *outcome.Clients {
	served := 0
	var groups []outcome.Group
	for _, a := range answers {
		served += a.Served
		for _, g := range a.Failures {
			g.Peer = a.Peer
			groups = append(groups, g)
		}
	}

	return new(outcome.Sum(served, groups))
}

func (m *Monitor) clientMetrics() []prometheus.Metric {
	served := prometheus.NewDesc("srsx_clients_served", "Encoders and viewers that have media.", nil, nil)
	failed := prometheus.NewDesc("srsx_clients_failed", "Clients not served in the last minute, through no fault of their own.",
		[]string{"direction", "outcome", "reason"}, nil)

	all := []prometheus.Metric{prometheus.MustNewConstMetric(served, prometheus.GaugeValue, float64(m.served))}
	for _, g := range m.config.Outcomes.Failures() {
		direction := proxy.Request{Publish: g.Publish}.Direction()
		all = append(all, prometheus.MustNewConstMetric(failed, prometheus.GaugeValue, float64(g.Clients), direction, string(g.Outcome), string(g.Reason)))
	}

	return all
}
