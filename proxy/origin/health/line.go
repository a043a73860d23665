package health

import (
	"context"
	"errors"
	"math/rand/v2"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/uplink"
)

const (
	maxWitnesses = 8 // of one check of the line; the next check draws others
	// The probe of an upstream takes some round trips, most of all with TLS, and some time at a busy server.
	probeRoundTrips = 8
	probeMargin     = 500 * time.Millisecond
)

// Line tells an upstream that has failed from an outage of this peer's own line. The zero value is ready to
// use, and it is safe for concurrent use.
type Line struct {
	Checker Checker

	checks singleflight.Group // by upstream
}

// Check returns [proxy.ErrLineDown] if no host of an upstream answers within two seconds, or if ctx ends.
// Otherwise it returns the result of a short probe of own. Callers share a check.
func (l *Line) Check(ctx context.Context, own lb.Origin, others []lb.Origin) error {
	result := l.checks.DoChan(string(own.ID), func() (any, error) {
		return nil, l.check(context.WithoutCancel(ctx), own, others)
	})

	select {
	case <-ctx.Done():
		return proxy.ErrLineDown
	case r := <-result:
		return r.Err
	}
}

// check probes own only after the first answer, because the line may come back at any moment.
func (l *Line) check(ctx context.Context, own lb.Origin, others []lb.Origin) error {
	witnesses := []lb.Origin{own}
	for _, i := range rand.Perm(len(others))[:min(len(others), maxWitnesses)] {
		witnesses = append(witnesses, others[i])
	}

	began := time.Now()
	if !l.reachesAny(ctx, witnesses) {
		return proxy.ErrLineDown
	}

	ctx, cancel := context.WithTimeout(ctx, min(probeRoundTrips*time.Since(began)+probeMargin, DefaultTimeout))
	defer cancel()

	return l.Checker.Check(ctx, own)
}

// reachesAny reports whether a host accepts or refuses a connection.
func (l *Line) reachesAny(ctx context.Context, hosts []lb.Origin) bool {
	ctx, cancel := context.WithTimeout(ctx, DefaultTimeout)
	defer cancel()

	results := make(chan error, len(hosts))
	for _, o := range hosts {
		go func() { results <- l.Checker.CheckPort(ctx, uplink.Address(MainPort(&o).endpoint)) }()
	}

	for range hosts {
		err := <-results
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			return true
		}
	}

	return false
}
