package replicated

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/load"
)

const (
	// usageKey in the reply to a [report] asks for a whole [load.Report] at once. No origin has this id.
	usageKey lb.OriginID = "\x00usage"
	// reportsTTL is how many reports may fail before the pools count as unknown, and the leader forgets a peer.
	reportsTTL = 5
)

// usageReply is the leader's reply to a [load.Report].
type usageReply struct {
	Pools        []lb.Pool
	IdleInterval time.Duration // see timePerIdlePeer
}

type toldPools struct {
	pools []lb.Pool
	until time.Time
}

// usageReporter decides what a peer tells the leader about its load, and when.
type usageReporter struct {
	group.Reporter[load.Report, usageReply]

	measure func() load.Report // with all round trips
	pools   atomic.Pointer[toldPools]

	// Only the job uses these.
	due          time.Time                     // of the next report
	told         map[lb.OriginID]time.Duration // the round trips that the leader has
	idleInterval time.Duration
	quietUntil   time.Time // until then, a report without streams would repeat the last one
}

func newUsageReporter(g *group.Group, measure func() load.Report) *usageReporter {
	u := &usageReporter{measure: measure}
	u.Reporter = group.Reporter[load.Report, usageReply]{Group: g, Call: callUsage, Timeout: requestTimeout, Make: u.makeReport, Done: u.finishReport}

	return u
}

func (u *usageReporter) makeReport(whole bool) (load.Report, bool) {
	r := u.measure()

	interval := max(usageInterval, time.Duration(len(r.Streams))*timePerStream)
	r.TTL = reportsTTL * max(interval, u.idleInterval)
	u.due = time.Now().Add(interval - reportInterval/2) // the next tick rounds it up

	leaderHasRoundTrips := !whole && maps.Equal(r.RoundTrips, u.told)
	u.told = r.RoundTrips
	if leaderHasRoundTrips {
		r.RoundTrips = nil
	}

	isRepetition := isIdle(r) && leaderHasRoundTrips && time.Now().Before(u.quietUntil)

	return r, !isRepetition
}

func (u *usageReporter) finishReport(_ context.Context, o group.Outcome[load.Report, usageReply]) {
	u.quietUntil = time.Time{}
	if o.Err != nil { // the leader may have changed
		return
	}

	u.idleInterval = o.Answer.IdleInterval
	if isIdle(o.Report) { // within the TTL that the leader has got
		u.quietUntil = time.Now().Add(min(u.idleInterval, o.Report.TTL/2))
	}

	u.pools.Store(&toldPools{o.Answer.Pools, time.Now().Add(o.Report.TTL)})
}

func isIdle(r load.Report) bool { return len(r.Streams) == 0 && len(r.Ejected) == 0 }
