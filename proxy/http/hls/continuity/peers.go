package continuity

import (
	"context"
	"encoding/json"
	"time"

	"srsx/lb"
)

// A load balancer may send each request of a player to another peer, so all need the same
// numbers. A peer asks the others when it first sees a playlist and when the stream moves, and
// takes the numbering that is furthest on.

// question asks for a [record]. Older peers know neither field and answer nothing.
type question struct {
	Playlist string `json:"hls_playlist"`
	Audience string `json:"hls_audience"`
}

// record is what a peer knows of a playlist.
type record struct {
	Numbering numbering     `json:"numbering"`
	RunAge    time.Duration `json:"run_age"`
	EdgeAge   time.Duration `json:"edge_age,omitempty"` // 0: unknown
	Window    *window       `json:"window,omitempty"`   // of the audience
	Age       time.Duration `json:"age,omitempty"`      // of Window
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
	if t.config.AskPeers == nil || !isDue() {
		return
	}
	p.asking.Lock()
	defer p.asking.Unlock()
	text, err := json.Marshal(question{r.Playlist, r.Audience})
	if err != nil || !isDue() {
		return
	}
	allowed := t.questions.Allow()
	if !allowed {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTimeout) // other requests wait for it
	defer cancel()
	for _, answer := range t.config.AskPeers(ctx, text, r.Stream) {
		var theirs record
		err = lb.DecodeJSON(answer, &theirs)
		if err == nil {
			t.adopt(p, r.Audience, theirs)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.asked = time.Now()
}

func (t *Tracker) adopt(p *playlist, audience string, theirs record) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if theirs.Numbering.Run > p.Run {
		p.began = now.Add(-theirs.RunAge)
		p.arrival = Arrival{}
	}
	if theirs.Numbering.isAhead(p.numbering) {
		p.numbering = theirs.Numbering
		p.edge = time.Time{}
		if theirs.EdgeAge > 0 {
			p.edge = now.Add(-theirs.EdgeAge)
		}
	}
	w := theirs.Window
	if w == nil || len(w.Segments) == 0 {
		return
	}
	if own := p.views[audience]; own == nil || w.next() > own.next() {
		t.store(p, audience, &view{window: w, seen: now.Add(-theirs.Age), advanced: now.Add(-theirs.Age)})
	}
}

// Answer answers the question of another peer's tracker. It returns nil for any other question,
// and for a playlist that this peer does not fetch from an origin.
func (t *Tracker) Answer(text []byte) []byte {
	var q question
	err := json.Unmarshal(text, &q)
	if err != nil || t.config.AskPeers == nil {
		return nil
	}
	t.mu.Lock()
	p := t.playlists[q.Playlist]
	t.mu.Unlock()
	if p == nil {
		return nil
	}
	answer, _ := json.Marshal(p.record(q.Audience)) // cannot fail
	return answer
}

func (p *playlist) record(audience string) record {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := record{Numbering: p.numbering, RunAge: min(time.Since(p.began), time.Hour)}
	if !p.edge.IsZero() {
		r.EdgeAge = time.Since(p.edge)
	}
	if v := p.views[audience]; v != nil && v.size() <= maxShared {
		r.Window = v.window
		r.Age = time.Since(v.seen)
	}
	return r
}
