package continuity

import (
	"context"
	"math"
	"slices"
	"time"

	"srsx/lb/group"
)

// The record does not change with each segment, and a dead origin cannot be asked. So only the peers know the last
// playlist that players have seen, and a load balancer may send each request to another one. A peer asks them before it
// proposes numbers, and when it gets a playlist's first viewer.

const callPlaylist = group.Call[question, report](group.Playlist)

type question struct {
	Playlist string `json:"hls_playlist"`
	Audience string `json:"hls_audience"`
}

// report is what a peer knows of a playlist.
type report struct {
	Numbering  numbering     `json:"numbering"`
	EdgeAge    time.Duration `json:"edge_age,omitempty"` // 0: unknown
	WatchAge   time.Duration `json:"watch_age,omitempty"`
	Window     *window       `json:"window,omitempty"` // of the audience
	Age        time.Duration `json:"age,omitempty"`    // of Window
	IsPersonal bool          `json:"personal,omitempty"`
}

const (
	questionRate  = 200 // a second: each may go to all peers
	questionBurst = 4000
	answerTimeout = 300 * time.Millisecond // a dead peer delays a playlist by that
	maxShared     = 1 << 20                // bytes of a window that is sent to another peer
)

// consult asks the other peers about a playlist if needed returns true. needed runs under p.mu.
func (t *Tracker) consult(ctx context.Context, p *playlist, r Request, needed func() bool) {
	isDue := func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return !r.Sent.Before(p.asked) && needed()
	}
	if t.config.Group.IsSingle() || !isDue() {
		return
	}

	p.asking.Lock()
	defer p.asking.Unlock()
	if !isDue() || !t.questions.Allow() {
		return
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTimeout) // other requests wait for it
	defer cancel()

	audience := p.audienceOf(r)
	for reply := range callPlaylist.AskEach(ctx, t.config.Group.Holders(Memory, r.Stream), question{r.Playlist, audience}) {
		if reply.Err == nil {
			t.adopt(p, r, audience, reply.Answer)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = time.Now()
}

func (t *Tracker) adopt(p *playlist, r Request, audience string, theirs report) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if theirs.IsPersonal {
		p.isPersonal.Store(true)
	}

	now := time.Now()
	if t.learn(p, theirs.Numbering) {
		p.edge = time.Time{}
		if theirs.EdgeAge > 0 {
			p.edge = now.Add(-theirs.EdgeAge)
		}
	}

	if watched := now.Add(-theirs.WatchAge); p.isSameRun(&theirs.Numbering) && watched.After(p.watched) {
		p.watched = watched
	}

	w := theirs.Window
	if w == nil || len(w.Segments) == 0 || theirs.Numbering.Show != p.Show {
		return
	}
	if own := p.views[audience]; own == nil || w.next() > own.next() {
		t.store(p, audience, &view{window: t.withGaps(r, own.stored(), w), seen: now.Add(-theirs.Age), advanced: now.Add(-theirs.Age)})
	}
}

// withGaps returns another peer's playlist for the viewers of own, which may be nil. That peer may have listed and kept
// a segment just before its origin failed. Here the segment keeps its number, but players are told not to load it
// (draft-pantos-hls-rfc8216bis, section 4.4.4.7).
func (t *Tracker) withGaps(r Request, own, theirs *window) *window {
	if own == nil || own.next() <= theirs.first() || !t.isKept(r, own.last()) { // this peer has none of its segments
		return theirs
	}

	w := new(*theirs)
	w.Segments = slices.Clone(theirs.Segments)

	for i := range w.Segments {
		s := &w.Segments[i]

		listed := own.between(s.Sequence, s.Sequence+1)
		if len(listed) > 0 {
			s.IsGap = listed[0].IsGap
		} else if s.Sequence >= own.next() {
			s.IsGap = s.IsGap || (!t.config.IsUp(s.Origin) && !t.isKept(r, *s))
		}
	}

	return w
}

func (t *Tracker) answer(_ context.Context, q question) (report, error) {
	t.mu.Lock()
	p := t.playlists[q.Playlist]
	t.mu.Unlock()

	if p == nil {
		return report{}, group.ErrNotMine
	}

	return p.report(q.Audience), nil
}

func (p *playlist) report(audience string) report {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := report{Numbering: p.numbering, IsPersonal: p.isPersonal.Load()}
	r.WatchAge = min(max(time.Since(p.watched), 1), math.MaxInt64/2)
	if !p.edge.IsZero() {
		r.EdgeAge = time.Since(p.edge)
	}
	if v := p.views[audience]; v != nil && v.size() <= maxShared {
		r.Window = v.window
		r.Age = time.Since(v.seen)
	}
	return r
}
