package group

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Reporter sends soft state to the leader: what changes too often for the log, and what a new leader can learn
// again. A job calls [Reporter.Send]. Set the fields before that.
//
// A report may leave out what the leader has already. The reporter knows when that is safe.
type Reporter[Report, Answer any] struct {
	Group   *Group
	Call    Call[Report, Answer]
	Timeout time.Duration // of one Send

	// Make returns the next report, or false if there is nothing to say. whole is true if the leader may lack
	// the earlier reports: at the start, after a failure, and when it has said so.
	Make func(whole bool) (Report, bool)
	// NeedsWhole reports whether an answer asks for a whole report, which then follows at once. Optional.
	NeedsWhole func(Answer) bool
	// Done gets the outcome of each Send that had something to say. Optional.
	Done func(ctx context.Context, outcome Outcome[Report, Answer])

	sending sync.Mutex  // keeps the reports in order; held during Make and Done
	isKnown atomic.Bool // the leader has the earlier reports
}

// Outcome is a report with its answer or error.
type Outcome[Report, Answer any] struct {
	Report Report
	Sent   time.Time
	Answer Answer
	Err    error
}

// Send makes one report and waits for the answer.
func (r *Reporter[R, A]) Send(ctx context.Context) error {
	r.sending.Lock()
	defer r.sending.Unlock()

	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()

	outcome, wasSent := r.sendOnce(ctx)
	if wasSent && outcome.Err == nil && r.NeedsWhole != nil && r.NeedsWhole(outcome.Answer) {
		r.Reset()
		outcome, wasSent = r.sendOnce(ctx)
	}

	if wasSent && r.Done != nil {
		r.Done(ctx, outcome)
	}

	return outcome.Err
}

func (r *Reporter[R, A]) sendOnce(ctx context.Context) (outcome Outcome[R, A], wasSent bool) {
	whole := !r.isKnown.Swap(true) // before the call, so that a Reset during it counts

	outcome.Report, wasSent = r.Make(whole)
	if wasSent {
		outcome.Sent = time.Now()
		outcome.Answer, outcome.Err = r.Call.AskLeader(ctx, r.Group, outcome.Report)
	}

	if outcome.Err != nil || (whole && !wasSent) {
		r.Reset()
	}

	return outcome, wasSent
}

// Reset makes the next report a whole one. It does not wait.
func (r *Reporter[R, A]) Reset() { r.isKnown.Store(false) }
