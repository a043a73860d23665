package edge

import (
	"context"
	"time"
)

// refusal is upstream's last answer to a request. It keeps the same request away from upstream for a while.
type refusal struct {
	err error

	// isSlow marks a denial that took long. A missing stream is refused at once, so a guard has made this one. The next
	// viewers need not wait for it again: they could give up before their own attempt.
	isSlow bool
}

// cacheRefusal remembers why a pull has got no media. took is the time since its start.
func (p *Pulls[S]) cacheRefusal(req Request, err error, took time.Duration) {
	const maxRefusals = 10_000

	added := &refusal{err: err, isSlow: !req.isOwn && isDenial(err) && took > refusalWait && took < slowRefusalTTL}

	ttl := refusalTTL
	if added.isSlow {
		ttl = slowRefusalTTL
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if len(p.refused) >= maxRefusals {
		return
	}

	p.refused[req.key()] = added
	time.AfterFunc(ttl, func() {
		p.mu.Lock()
		defer p.mu.Unlock()

		if p.refused[req.key()] == added {
			delete(p.refused, req.key())
		}
	})
}

// forgetQuickRefusals is for the attempts before one that upstream has accepted. The stream may just have begun, and
// then the next viewers can share a pull.
func (p *Pulls[S]) forgetQuickRefusals(attempts []Request) {
	if len(attempts) == 0 {
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	for _, req := range attempts {
		if last := p.refused[req.key()]; last != nil && !last.isSlow {
			delete(p.refused, req.key())
		}
	}
}

// awaitAnswer returns nil once upstream has accepted the pull.
func (p *pull[S]) awaitAnswer(ctx context.Context) error {
	select {
	case <-p.answered:
		return p.refusal
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// awaitLateRefusal returns the denial of a pull that upstream has seemed to accept. It returns nil at the first media,
// and when the pull is older than lateRefusalWait.
func (p *pull[S]) awaitLateRefusal(ctx context.Context) error {
	select {
	case <-p.flowing:
	case <-time.After(lateRefusalWait - time.Since(p.started)):
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-p.done:
		if !p.hasMedia.Load() && isDenial(p.reason) {
			return p.reason
		}
	}

	return nil
}
