package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
)

// A peer that works alone may miss a lock or a rule; see [lb.ErrAlone].

const (
	// watchInterval is less than the shortest time alone.
	watchInterval   = 50 * time.Millisecond
	recheckInterval = 500 * time.Millisecond
	// noticeTime is the most that a peer needs to notice the loss of the log.
	noticeTime = 15 * time.Second
	// settleTime is how long the checks go on when the log is back. Its rules are put in force in the background.
	settleTime = 5 * time.Second
)

var errHookMissed = fmt.Errorf("%w: a hook was added while this peer worked alone", proxy.ErrForbidden)

// rejoinJob checks the clients again that this peer has admitted alone.
func (g *Gate) rejoinJob() jobs.Job {
	var first, last time.Time // of the time without the log
	var rulesChanged func() bool

	review := func(context.Context) {
		err := g.host.Decisive()
		if first.IsZero() && errors.Is(err, lb.ErrAlone) {
			first = time.Now()
			rulesChanged = g.rules.WatchRules()
		}

		if err != nil || first.IsZero() {
			last = time.Now()
			return
		}

		g.recheckSince(first.Add(-noticeTime), rulesChanged) //nolint:contextcheck // it waits a second at most
		if time.Since(last) > settleTime {
			first = time.Time{}
		}
	}

	next := func() time.Duration {
		if first.IsZero() {
			return watchInterval
		}

		return recheckInterval
	}

	return jobs.Job{Name: "sessions.rejoin", Next: next, Do: jobs.Func(review)}
}

// recheckSince ends the newer sessions that would not be admitted now. HLS checks each response instead. Unlike a
// renewal it calls no hook, which would spend a viewer's token, or report the end of a running stream.
func (g *Gate) recheckSince(start time.Time, rulesChanged func() bool) {
	for _, e := range g.table.All() {
		req := e.Request
		held := e.Grant()

		isMirror := e.Started.Before(g.contact.started) // the old process may have been alone for longer
		isClient := !req.Kind.IsPolled() && !e.IsPull() && !isOfChannel(&req)
		hasOnlyExpired := held.HasExpired() && !rulesChanged() // revokeJob sees to its key
		if !isClient || hasOnlyExpired || (e.Started.Before(start) && !isMirror) {
			continue
		}

		req.KeyID = cmp.Or(req.KeyID, held.KeyID)
		_, hooksDecide, err := g.ExplainAccess(req)
		if hooksDecide && rulesChanged() && (held.By == proxy.ByDefault || held.By == proxy.ByRule) {
			err = errHookMissed
		}

		if err != nil {
			g.table.End(e.ID, err)
		}
	}
}
