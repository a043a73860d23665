package replicated

import (
	"context"
	"errors"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/liveness"
)

const spareLoadPolls = 16 // in one round, beyond an even share

// loadPoller lets the leader ask for the load of origins that send none: static ones, and SRS without summaries.
type loadPoller struct {
	ask func(context.Context, lb.Origin) (lb.Load, error)

	mu  sync.Mutex
	due map[lb.OriginID]time.Time // guarded by mu
}

// start begins the questions that are due, as tasks of running. Call it every usageInterval.
func (p *loadPoller) start(ctx context.Context, running *sync.WaitGroup, l *leader) {
	origins := l.replica.snapshot.Load().Origins()
	quota := len(origins)/int(loadInterval/usageInterval) + spareLoadPolls

	p.mu.Lock()
	defer p.mu.Unlock()

	before := p.due
	p.due = make(map[lb.OriginID]time.Time, len(origins))
	for _, o := range origins {
		if o.State == lb.Down {
			continue
		}

		p.due[o.ID] = before[o.ID]
		last := l.decider.load(o.ID)
		sendsLoad := last != nil && !last.Polled && time.Since(l.detector.tracker.Of(o.ID).Beat) < liveness.DefaultTTL
		if sendsLoad || quota == 0 || time.Now().Before(before[o.ID]) {
			continue
		}

		quota--
		p.due[o.ID] = time.Now().Add(loadInterval - usageInterval/2)
		running.Go(func() { p.poll(ctx, l, o) })
	}
}

func (p *loadPoller) poll(ctx context.Context, l *leader, o lb.Origin) {
	reported, err := p.ask(ctx, o)
	if errors.Is(err, errors.ErrUnsupported) {
		p.mu.Lock()
		defer p.mu.Unlock()

		p.due[o.ID] = time.Now().Add(noLoadInterval)
		return
	}

	if _, known := l.replica.snapshot.Load().Origin(o.ID); known && err == nil {
		reported.Polled = true
		l.decider.setLoad(o.ID, &reported)
	}
}
