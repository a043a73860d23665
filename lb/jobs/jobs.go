// Package jobs runs the background work of a peer, and has its one way to wait and retry.
//
// A feature says when its work is due, and keeps no loop of its own:
//
//	jobs.Run(ctx, jobs.Job{Name: "origins.probe", Every: time.Second, Do: p.probe})
//
// The context ends the jobs. It also carries the peer's [Registry], which lists them for the debug
// bundle. Without one, as in a unit test, jobs run all the same.
package jobs

import (
	"context"
	"sync"
	"time"
)

// Job is work that recurs. Its runs never overlap.
type Job struct {
	// Name has the form "feature.work".
	Name string
	// Do is one run. It must return soon after its context ends. An error is listed, not logged.
	Do func(context.Context) error

	// AtStart makes the first run due at once.
	AtStart bool
	// Every makes a run due at its multiples since the Unix epoch, the first after one to two
	// intervals. Jobs then wake an idle process together, and wakeups dominate its CPU use.
	Every time.Duration
	// Next is for an interval that varies. It is called before each wait, and returns the time until
	// the next run, or Never.
	Next func() time.Duration
	// Wake makes a run due with each value; see Signal. It must not be closed.
	Wake <-chan struct{}
	// Watch is called before each run. The next run is due when its result is closed, so no change
	// is missed. It needs AtStart.
	Watch func() <-chan struct{}

	// Pause is the least time between two runs, so that a burst of wake-ups shares one.
	Pause time.Duration
	// Backoff, if set, repeats a failed run after a delay that no tick or wake-up shortens.
	// Otherwise the job runs when it is next due.
	Backoff Backoff
}

// Never is the result of [Job.Next] while only a wake-up can bring work.
const Never time.Duration = 1<<63 - 1

// Func adapts work that cannot fail to [Job.Do].
func Func(do func(context.Context)) func(context.Context) error {
	return func(ctx context.Context) error {
		do(ctx)
		return nil
	}
}

// Signal wakes the receiver of a channel of capacity 1. It never blocks.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Run runs jobs side by side until ctx ends, and waits for the runs in progress.
func Run(ctx context.Context, jobs ...Job) {
	var running sync.WaitGroup
	for _, job := range jobs {
		running.Go(func() { job.loop(ctx) })
	}

	running.Wait()
}

// Start is [Run] in the background. stop ends the jobs and waits for them.
func Start(ctx context.Context, jobs ...Job) (stop func()) {
	return start(ctx, func(ctx context.Context) { Run(ctx, jobs...) })
}

// Lead calls term for each term of leadership, until ctx ends. Every value of leads ends the current
// term, and true begins a new one after the last call of term has returned. Jobs that run with the
// context of a term end with it, and are listed as the leader's.
func Lead(ctx context.Context, leads <-chan bool, term func(context.Context)) {
	ctx = context.WithValue(ctx, termKey{}, true)
	endTerm := func() {}

	for {
		select {
		case <-ctx.Done():
			endTerm()
			return
		case isLeader := <-leads:
			endTerm()
			if isLeader {
				endTerm = start(ctx, term)
			}
		}
	}
}

func start(ctx context.Context, run func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)

	var running sync.WaitGroup
	running.Go(func() { run(ctx) })

	return func() {
		cancel()
		running.Wait()
	}
}

func (j *Job) loop(ctx context.Context) {
	listed, unlist := register(ctx, j)
	defer unlist()

	var ticks <-chan time.Time
	if j.Every > 0 {
		ticker := newAlignedTicker(j.Every)
		defer ticker.Stop()
		ticks = ticker.C
	}

	if !j.AtStart {
		j.awaitDue(ctx, ticks, nil)
	}

	for ctx.Err() == nil {
		var changed <-chan struct{}
		if j.Watch != nil {
			changed = j.Watch()
		}

		err := listed.record(func() error { return j.Do(ctx) })
		if err != nil && j.Backoff.Min > 0 {
			Sleep(ctx, max(j.Backoff.Next(), j.Pause))
			continue
		}

		j.Backoff.Reset()
		Sleep(ctx, j.Pause)
		j.awaitDue(ctx, ticks, changed)
	}
}

// awaitDue returns when a run is due, or ctx ends.
func (j *Job) awaitDue(ctx context.Context, ticks <-chan time.Time, changed <-chan struct{}) {
	var due <-chan time.Time
	if j.Next != nil {
		if wait := j.Next(); wait != Never {
			due = time.After(wait)
		}
	}

	select {
	case <-ctx.Done():
	case <-ticks:
	case <-due:
	case <-j.Wake:
	case <-changed:
	}
}

// newAlignedTicker ticks at the multiples of d since the Unix epoch.
func newAlignedTicker(d time.Duration) *time.Ticker {
	ticker := time.NewTicker(d)

	offset := time.Duration(time.Now().UnixNano()) % d
	if offset == 0 { // a reset at the instant of the first tick might cancel that tick
		return ticker
	}

	// If this restarts a stopped ticker, the garbage collector still frees it.
	time.AfterFunc(d-offset, func() { ticker.Reset(d) })

	return ticker
}
