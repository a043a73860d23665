package follow

import (
	"context"

	"srsx/proxy/session/recovery"
)

// Recovery joins the decisions of package recovery to a session, or to a pull.
type Recovery interface {
	// Decide takes a snapshot and returns the next actions. result is that of the last action.
	Decide(ctx context.Context, result error) []recovery.Action
	// Do carries out an action other than Wait and Finish.
	Do(ctx context.Context, a recovery.Action) error
}

// Drive runs a recovery until it finishes, and returns its result. It owns the timer of each action.
func Drive(ctx context.Context, r Recovery) error {
	var result error

	for {
		for _, a := range r.Decide(ctx, result) {
			if a.Kind == recovery.Finish {
				return a.Err
			}

			result = perform(ctx, r, a)
		}
	}
}

func perform(ctx context.Context, r Recovery, a recovery.Action) error {
	if a.Until.IsZero() {
		return r.Do(ctx, a)
	}

	ctx, cancel := context.WithDeadline(ctx, a.Until)
	defer cancel()

	if a.Kind == recovery.Wait {
		<-ctx.Done()
		return nil
	}

	return r.Do(ctx, a)
}
