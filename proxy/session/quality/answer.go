package quality

import (
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/media/describe"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/sessions"
)

// maxListed bounds the streams in one peer's answer, so that the asking peer can decode it.
const maxListed = 25_000

// The kinds of a [Question].
const (
	list     = "list"     // the parts of all live streams with Prefix
	parts    = "parts"    // the parts of Streams, without media
	inspect  = "inspect"  // the parts of Streams, with details
	alert    = "alert"    // viewers of Streams suffer at the asking peer
	announce = "announce" // Changes have happened, and the encoders of Streams have left soon after they came
)

// Question is what one monitor asks another. Its JSON keys are part of the cluster protocol, like those of
// an [Answer].
type Question struct {
	Kind    string      `json:"kind"`
	Streams []lb.Stream `json:"streams,omitempty"`
	Prefix  string      `json:"prefix,omitempty"` // see lb.Stream.HasPrefix
	// OnlyTrouble spares a list the media of healthy streams.
	OnlyTrouble bool     `json:"only_trouble,omitempty"`
	Changes     []Change `json:"changes,omitempty"`

	// WithEdges sends the question to the edges with a token too.
	WithEdges bool `json:"-"`
}

// Answer is the reply of one monitor.
type Answer struct {
	Peer     string `json:"-"` // set by the receiver
	Parts    []Part `json:"parts,omitempty"`
	Unlisted int    `json:"unlisted,omitempty"`

	// Only in a list, whatever its filter.
	Served   int             `json:"served,omitempty"`
	Failures []outcome.Group `json:"failures,omitempty"`
}

// Part is what one peer knows of a stream.
type Part struct {
	peer     string // set by the receiver
	isOfEdge bool   // see [Answer.ConfineToEdge]

	Stream string `json:"stream"`
	Ended  bool   `json:"ended,omitempty"`

	Held  Finding   `json:"held,omitzero"` // the verdict, if the peer is an owner
	Since time.Time `json:"since,omitzero"`
	Local Finding   `json:"local,omitzero"` // trouble of a peer that is no owner, or of its pull
	// Delivered is trouble of one protocol's viewers, if the source is steady.
	Delivered Finding `json:"delivered,omitzero"`

	Published bool           `json:"published,omitempty"`
	Protocol  string         `json:"protocol,omitempty"` // of the publisher or the pull
	Media     describe.Media `json:"media,omitzero"`
	BitRate   int64          `json:"bit_rate,omitempty"`
	Viewers   int            `json:"viewers,omitempty"`
	Behind    int            `json:"behind,omitempty"`
	Waiting   int            `json:"waiting,omitempty"`

	Detail *Detail `json:"detail,omitempty"`
}

// Detail is what only a [Report] needs of a [Part].
type Detail struct {
	Peer     Peer       `json:"peer"`
	Encoder  *Leg       `json:"encoder,omitempty"`
	Origin   *Leg       `json:"origin,omitempty"`
	Audience []Audience `json:"audience,omitempty"`
	Worst    []Viewer   `json:"worst,omitempty"`
	Points   []Point    `json:"points"` // the last one is now
	// LongestStillMS is the longest time between two pictures.
	LongestStillMS int64 `json:"longest_still_ms,omitempty"`
}

// Answer answers a question of this peer or another.
func (m *Monitor) Answer(q Question) (a Answer) {
	a.Peer = m.config.Node
	if q.Kind == announce {
		m.hear(q)
		return a
	}
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	if q.Kind == list {
		a.Parts, a.Unlisted = m.list(q)
		a.Served = m.served
		a.Failures = m.config.Outcomes.Failures()
		return a
	}
	for _, name := range q.Streams {
		s := m.streams[name]
		switch {
		case s == nil:
		case q.Kind == alert:
			m.alerted(s, now)
		case q.Kind == parts:
			a.Parts = append(a.Parts, m.part(name, s))
		case q.Kind == inspect:
			p := m.part(name, s)
			p.Media = m.mediaOf(s)
			p.Detail = m.detail(name, s, now)
			a.Parts = append(a.Parts, p)
		}
	}
	return a
}

// hear takes another peer's announcement.
func (m *Monitor) hear(news Question) {
	for _, c := range news.Changes {
		m.config.OnChange(c)
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	for _, name := range news.Streams {
		m.reconnects.left(name, time.Now())
	}
}

func (m *Monitor) list(q Question) (listed []Part, unlisted int) {
	listed = make([]Part, 0, len(m.streams))
	for name, s := range m.streams {
		if !s.isLive() || !name.HasPrefix(q.Prefix) {
			continue
		}
		p := m.part(name, s)
		if !q.OnlyTrouble || p.Held.Verdict.IsTrouble() {
			p.Media = m.mediaOf(s)
		}
		listed = append(listed, p)
	}
	if len(listed) <= maxListed {
		return listed, 0
	}
	slices.SortFunc(listed, func(a, b Part) int { return troubleFirst(a.Held.Verdict, b.Held.Verdict, a.Stream, b.Stream) })
	return listed[:maxListed], len(listed) - maxListed
}

func (m *Monitor) part(name lb.Stream, s *stream) Part {
	p := Part{Stream: name.String(), Ended: s.seen != m.tick, Published: s.isPublished(), Viewers: int(s.viewers), Behind: int(s.behind)}
	p.Waiting = int(s.waiting)
	p.Delivered = s.readDetails().delivered
	switch {
	case s.isOwner:
		p.Held = s.status.current()
		p.Since = time.Unix(s.status.since, 0)
	case s.readDetails().local.Verdict.IsTrouble():
		p.Local = s.readDetails().local
	}
	if s.entry != nil {
		p.Protocol = string(s.entry.Request.Kind)
	}
	if s.source != nil {
		p.BitRate = s.source.bitRate()
	}
	return p
}

func (m *Monitor) mediaOf(s *stream) describe.Media {
	if s.entry == nil {
		return describe.Media{}
	}
	return m.media(s.entry)
}

func (m *Monitor) media(e *sessions.Entry) describe.Media {
	publisher, _ := e.Meter().Get()
	if publisher == nil {
		return m.handover.media[e.ID]
	}
	return publisher.Media()
}

func (m *Monitor) detail(name lb.Stream, s *stream, now time.Time) *Detail {
	node := m.config.Node
	d := &Detail{Peer: Peer{Name: node, DelayMS: m.timer.totals().late.Milliseconds()}, Points: make([]Point, historyLength)}
	d.Peer.Overloaded = s.readDetails().local.Verdict == PeerOverloaded
	viewers := slices.DeleteFunc(m.config.Table.OfStream(name), func(e *sessions.Entry) bool { return !e.IsViewer() })
	d.Audience, d.Worst = audienceOf(viewers, node)
	if s.source != nil {
		d.Encoder, d.Origin = s.source.legs(lastMinute(s.history, now))
		d.LongestStillMS = s.source.longestStill.Milliseconds()
	}
	history := s.history
	if history == nil {
		history = &ring[step]{}
	}
	hasPictures := slices.ContainsFunc(history.steps[:], func(s step) bool { return s.pictures > 0 })
	for i, past := range history.last(historyLength, now) {
		d.Points[i] = past.point()
		if hasPictures && past.seconds > 0 {
			d.Points[i].FrameRate = rounded(ratio(int(past.pictures), int(past.seconds)), 1)
		}
	}
	for i, delay := range m.delays.last(historyLength, now) {
		d.Points[i].PeerDelayMS = int64(delay)
	}
	return d
}
