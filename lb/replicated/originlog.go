package replicated

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// originLog logs each change of an origin's state once. It compares snapshots, so replaying the
// log at a start does not repeat old events.
type originLog struct {
	logger  *slog.Logger
	replica *replica
	changed chan struct{}             // capacity 1
	reasons sync.Map                  // lb.OriginID to the lb.Verdict of its latest failure
	logged  map[lb.OriginID]lb.Origin // only for the job
}

func newOriginLog(logger *slog.Logger, replica *replica) *originLog {
	return &originLog{logger: logger, replica: replica, changed: make(chan struct{}, 1)}
}

// whyDown returns the reason of an origin's failure. It is zero after a snapshot has skipped that.
func (l *originLog) whyDown(o lb.Origin) lb.Verdict {
	if o.State != lb.Down {
		return lb.Verdict{}
	}

	reason, _ := l.reasons.Load(o.ID)
	verdict, _ := reason.(lb.Verdict)
	return verdict
}

// stillDown keeps the reason of a static origin current: one that was off may return with a wrong
// certificate. A silent port stays the reason, because it selects the probe.
func (l *originLog) stillDown(o lb.Origin, cause error) {
	isSilent := l.whyDown(o).Has(lb.FaultSilentPort)
	if o.Static && o.State == lb.Down && !isSilent && !errors.Is(cause, context.Canceled) {
		l.reasons.Store(o.ID, lb.VerdictOf(cause))
	}
}

func (l *originLog) observe(change fsm.Change) {
	if !change.Stream.IsZero() {
		return
	}

	switch change.Kind {
	case fsm.OriginWentDown:
		l.reasons.Store(change.Origin, lb.DecodeVerdict(change.Reason))
	case fsm.OriginCameUp, fsm.OriginRemoved:
		l.reasons.Delete(change.Origin)
	default:
	}

	jobs.Signal(l.changed)
}

func (l *originLog) job() jobs.Job {
	return jobs.Job{Name: "balancer.log-origins", Wake: l.changed, Do: jobs.Func(l.logChanges)}
}

func (l *originLog) logChanges(ctx context.Context) {
	if !jobs.Sleep(ctx, originLogDelay) {
		return
	}

	origins := l.replica.snapshot.Load().Origins()
	count := originCount{total: len(origins)}
	current := make(map[lb.OriginID]lb.Origin, len(origins))
	for _, o := range origins {
		current[o.ID] = o
		if o.State == lb.Up {
			count.up++
		}
	}

	for _, o := range origins {
		if kind, what := l.describe(l.logged[o.ID], o); what != "" {
			l.logOrigin(ctx, o, kind, what, count)
		}

		delete(l.logged, o.ID)
	}

	for _, o := range l.logged {
		l.logOrigin(ctx, o, lb.OriginRemoved, "removed", count)
	}

	l.logged = current
}

type originCount struct{ up, total int }

// describe returns what happened between two states of an origin, or "". was is zero for a new one.
func (l *originLog) describe(was, o lb.Origin) (kind lb.EventKind, what string) {
	same := was.ID != "" && was.State == o.State
	switch {
	case same && was.Incarnation == o.Incarnation:
		return kind, ""
	case o.State == lb.Down:
		return lb.OriginDown, "down: " + l.whyDown(o).Summary()
	case same:
		return lb.OriginUp, "restarted"
	case o.State == lb.Draining:
		return lb.OriginDraining, "draining"
	case was.ID != "":
		return lb.OriginUp, "up again"
	default:
		return lb.OriginUp, "up"
	}
}

func (l *originLog) logOrigin(ctx context.Context, o lb.Origin, kind lb.EventKind, what string, count originCount) {
	level := slog.LevelInfo
	rest := "left"
	switch {
	case kind == lb.OriginUp:
		rest = "up"
	case kind == lb.OriginDown && count.up == 0:
		level = slog.LevelError
	case kind == lb.OriginDown:
		level = slog.LevelWarn
	}

	// The origin chose its name, and a terminal gets the message as it is.
	text := strconv.Quote(fmt.Sprintf("origin %s %s; %d of %d %s", o.Name(), what, count.up, count.total, rest))
	l.logger.Log(ctx, level, text[1:len(text)-1], "event", kind, "origin", o.ID, "ip", o.IP) //nolint:sloglint // scripts match the event
}
