package replicated

import (
	"context"
	"errors"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

const (
	// ForgetAfterTTLs is how many times Config.TTL an origin is down before the leader forgets it.
	ForgetAfterTTLs = 20
	// maxDown bounds the origins that wait for that. They do not count against lb.Limits.
	maxDown       = 1000
	forgetPerPass = 100
)

// janitor forgets the origins that are gone. Each leader counts their time from its own election.
type janitor struct {
	*leader

	ttl time.Duration // see [Config.TTL]
}

// sweep makes one pass. The next one repeats the steps that have failed.
func (j *janitor) sweep(ctx context.Context) error {
	// An origin that is down for a silent port still sends heartbeats, and would only register again.
	seen := func(o *lb.Origin) time.Time { return j.detector.tracker.Of(o.ID).Seen }

	state := j.replica.snapshot.Load()
	down := slices.DeleteFunc(slices.Collect(state.EachOrigin()), func(o *lb.Origin) bool { return o.State != lb.Down || o.Static })
	slices.SortStableFunc(down, func(a, b *lb.Origin) int { return seen(a).Compare(seen(b)) })

	forgotten := 0
	for i, o := range down {
		if forgotten == forgetPerPass {
			break
		}

		overdue := time.Since(seen(o)) > ForgetAfterTTLs*j.ttl
		tooMany := len(down)-i > maxDown
		if !overdue && !tooMany && !isReplaced(state, o) {
			continue
		}

		err := j.forget(ctx, o.ID)
		if errors.Is(err, lb.ErrUndecided) {
			return err
		}

		if err == nil {
			forgotten++
		}
	}

	return nil
}

var errInUse = errors.New("the origin is in use")

// forget removes an origin, unless that would end sessions.
func (j *janitor) forget(ctx context.Context, id lb.OriginID) error {
	var inUse bool
	j.node.View(func(s *fsm.State) {
		o, _ := s.Origin(id)
		inUse = o.State != lb.Down || s.StreamsOn(id) > 0
	})

	if inUse {
		return errInUse
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	return j.archive.ForgetOrigin(ctx, id)
}
