package routing

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// rejoinJob checks clients again after a time in which this peer has worked alone, and may have missed a lock.
func (r *Router) rejoinJob() jobs.Job {
	const (
		interval   = 250 * time.Millisecond
		noticeTime = 15 * time.Second // the most that a peer needs to notice the loss of the log
	)

	var aloneSince time.Time

	review := func(context.Context) {
		err := r.Decisive()
		if errors.Is(err, lb.ErrAlone) && aloneSince.IsZero() {
			aloneSince = time.Now()
		}

		if err != nil || aloneSince.IsZero() {
			return
		}

		for _, e := range r.All() {
			if _, _, err := r.ExplainAccess(e.Request); err != nil && e.Started.After(aloneSince.Add(-noticeTime)) {
				r.End(e.ID, err)
			}
		}
		aloneSince = time.Time{}
	}

	return jobs.Job{Name: "sessions.rejoin", Every: interval, Do: jobs.Func(review)}
}
