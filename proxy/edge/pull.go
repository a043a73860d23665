package edge

import (
	"context"
	"sync/atomic"
	"time"

	"srsx/proxy/session/recovery"
)

// pull shares one stream among its viewers, and lasts as long as they do. It runs the upstream sessions
// as [recovery.Pull] decides, and implements [follow.Recovery].
type pull[S Stream] struct {
	pulls   *Pulls[S]
	stream  S
	req     Request // that goes upstream
	started time.Time
	cancel  context.CancelCauseFunc

	hasMedia     atomic.Bool   // media has arrived
	firstMediaAt time.Time     // set before hasMedia
	answered     chan struct{} // closed when upstream first accepts, or when the pull ends before that
	flowing      chan struct{} // closed with hasMedia

	// Used by one session at a time.
	accepted bool
	plan     recovery.Pull
	last     recovery.Fetched

	key        pullKey     // guarded by pulls.mu
	admittedTo string      // guarded by pulls.mu; the show of the last new viewer
	viewers    int         // guarded by pulls.mu
	joined     int         // guarded by pulls.mu; viewers so far
	idle       *time.Timer // guarded by pulls.mu; ends the pull when the last viewer has left

	done    chan struct{} // closed when the pull has ended, and reason is set
	refusal error         // set before answered is closed
	reason  error         // why it ended; set before the stream is closed
}

// start opens a pull for its first viewer. The caller holds p.mu.
func (p *Pulls[S]) start(ctx context.Context, req Request, stream S) *pull[S] {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx)) // the pull outlives that viewer
	entry := &pull[S]{
		pulls: p, stream: stream, req: req, key: req.pullKey(), started: time.Now(), cancel: cancel,
		answered: make(chan struct{}), flowing: make(chan struct{}), done: make(chan struct{}),
	}

	p.counts.opened++
	p.open[entry.key] = entry
	p.countVariant(req, 1)
	p.running.Go(func() {
		defer cancel(nil)
		entry.end(entry.run(ctx))
	})
	return entry
}

// countVariant changes the number of a stream's shared pulls. The caller holds p.mu.
func (p *Pulls[S]) countVariant(req Request, change int) {
	if req.isOwn {
		return
	}

	p.variants[req.Stream] += change
	if p.variants[req.Stream] == 0 {
		delete(p.variants, req.Stream)
	}
}

// addViewer counts a viewer. The caller holds pulls.mu.
func (p *pull[S]) addViewer() {
	p.viewers++
	p.joined++
	if p.idle != nil {
		p.idle.Stop()
	}
}

// removeViewer lets the pull linger after its last viewer. A pull without media ends at once, so that
// requests for missing streams do not pile up.
func (p *pull[S]) removeViewer() {
	p.pulls.mu.Lock()
	defer p.pulls.mu.Unlock()
	p.viewers--
	if p.viewers > 0 {
		return
	}
	if !p.hasMedia.Load() || p.pulls.draining || p.req.surplus || p.key.retired != 0 {
		p.abandon()
		return
	}
	p.idle = time.AfterFunc(lingerTime, func() {
		p.pulls.mu.Lock()
		defer p.pulls.mu.Unlock()
		if p.viewers == 0 {
			p.abandon()
		}
	})
}

// abandon ends a pull without viewers. The caller holds pulls.mu.
func (p *pull[S]) abandon() {
	p.unlist()
	p.cancel(errNoViewers)
}

// unlist closes the pull to new viewers. The caller holds pulls.mu.
func (p *pull[S]) unlist() {
	if p.pulls.open[p.key] == p {
		delete(p.pulls.open, p.key)
		p.pulls.countVariant(p.req, -1)
	}
	p.stream.Close()
}

func (p *pull[S]) end(reason error) {
	p.pulls.mu.Lock()
	p.reason = reason
	p.unlist()
	p.pulls.mu.Unlock()
	if !p.accepted {
		p.refusal = reason
		close(p.answered)
	}

	close(p.done)
}
