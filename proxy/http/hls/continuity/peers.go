package continuity

import (
	"context"
	"time"

	"srsx/lb/group"
)

// A load balancer may send each request of a player to another peer, so all need the same
// numbers. A peer asks the others when it first sees a playlist and when the stream moves, and
// takes the numbering that is furthest on.

const callPlaylist = group.Call[question, record](group.Playlist)

type question struct {
	Playlist string `json:"hls_playlist"`
	Audience string `json:"hls_audience"`
}

// record is what a peer knows of a playlist.
type record struct {
	Numbering  numbering     `json:"numbering"`
	RunAge     time.Duration `json:"run_age"`
	EdgeAge    time.Duration `json:"edge_age,omitempty"` // 0: unknown
	Window     *window       `json:"window,omitempty"`   // of the audience
	Age        time.Duration `json:"age,omitempty"`      // of Window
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
			t.adopt(p, audience, reply.Answer)
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = time.Now()
}

func (t *Tracker) adopt(p *playlist, audience string, theirs record) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if theirs.IsPersonal {
		p.isPersonal.Store(true)
	}

	now := time.Now()
	if theirs.Numbering.Run > p.Run {
		p.began = now.Add(-theirs.RunAge)
		p.arrival = Arrival{}
	}
	if theirs.Numbering.isAhead(p.numbering) {
		t.enterShow(p, theirs.Numbering.Show)
		p.numbering = theirs.Numbering
		p.edge = time.Time{}
		if theirs.EdgeAge > 0 {
			p.edge = now.Add(-theirs.EdgeAge)
		}
	}
	w := theirs.Window
	if w == nil || len(w.Segments) == 0 || theirs.Numbering.Show != p.Show {
		return
	}
	if own := p.views[audience]; own == nil || w.next() > own.next() {
		t.store(p, audience, &view{window: w, seen: now.Add(-theirs.Age), advanced: now.Add(-theirs.Age)})
	}
}

func (t *Tracker) answer(_ context.Context, q question) (record, error) {
	t.mu.Lock()
	p := t.playlists[q.Playlist]
	t.mu.Unlock()

	if p == nil {
		return record{}, group.ErrNotMine
	}

	return p.record(q.Audience), nil
}

func (p *playlist) record(audience string) record {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := record{Numbering: p.numbering, RunAge: min(time.Since(p.began), time.Hour), IsPersonal: p.isPersonal.Load()}
	if !p.edge.IsZero() {
		r.EdgeAge = time.Since(p.edge)
	}
	if v := p.views[audience]; v != nil && v.size() <= maxShared {
		r.Window = v.window
		r.Age = time.Since(v.seen)
	}
	return r
}
