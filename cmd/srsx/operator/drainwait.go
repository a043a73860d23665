package operator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/lb/jobs"
)

// drainProgress prints each change of the number of streams, why some stay, and at the end the
// clients that were cut.
type drainProgress struct {
	call

	started   time.Time
	left      int
	until     *time.Time // the deadline
	explainAt time.Time
	told      map[string]bool // the lines of explain
}

func (p *drainProgress) step(ctx context.Context) (pending string, err error) {
	var origin drainState
	err = p.api.Get(ctx, p.originPath(), &origin)
	if err != nil {
		return "", err
	}
	if origin.State == "up" {
		return "", errors.New("the drain was cancelled: the origin takes new streams again")
	}
	left := origin.Streams - origin.Found
	var check originCheck
	// No deadline ends a found stream, so it counts only until then.
	overdue := p.IsSet("deadline") && origin.DrainUntil == nil
	if origin.Moving && !overdue && !p.Bool("skip-found") {
		left = origin.Streams
		if left == 0 {
			err = p.api.Get(ctx, p.originPath()+"/check", &check)
			if err != nil {
				return "", err
			}
			left = len(check.Published)
		}
	}
	p.until = origin.DrainUntil
	if left == 0 {
		return "", nil
	}
	if left != p.left {
		p.left = left
		p.explainAt = time.Now().Add(stallTime)
		p.print(nil)
	}
	if origin.Moving && time.Now().After(p.explainAt) {
		p.explain(ctx, check.Published)
	}
	return "still has " + plural(left, "stream") + "; the drain continues", nil
}

// stallTime without progress makes -wait ask for the reasons.
const stallTime = 2 * time.Second

// print prints the number of streams. cut is nil before the end, and if the cuts are not known.
func (p *drainProgress) print(cut *clientList) {
	line := plural(p.left, "stream") + " left"
	if p.until != nil && p.left > 0 {
		line += ", ended at " + p.until.Local().Format(time.TimeOnly)
	}
	data := row{"streams": p.left, "drain_until": p.until}
	if cut != nil {
		data["cut"] = cut
	}
	_ = command.Print(p.Context, line+"\n", data)
}

// explain gives each reason once. unplaced are streams that only the origin lists.
func (p *drainProgress) explain(ctx context.Context, unplaced []string) {
	p.explainAt = time.Now().Add(stallTime)
	var lines []string
	plan, _ := p.fetch(ctx, p.originPath()+"/plan?count=20", "streams") // the next step reports errors
	for _, r := range plan.rows {
		switch {
		case r["moving"] == true:
			lines = append(lines, r.text("display")+" is moving: "+r.text("reason"))
		case r.text("reason") != "" && r["idle"] != true:
			lines = append(lines, r.text("display")+" stays: "+r.text("reason"))
		}
	}
	for _, stream := range unplaced {
		lines = append(lines, stream+" stays: the origin still lists a publisher")
	}
	for _, line := range lines {
		if !p.told[line] {
			p.told[line] = true
			p.note("%s", line)
		}
	}
}

// settleTime is how long an empty origin's last clients get to arrive at their next origin, or to be cut.
const settleTime = 5 * time.Second

// printFinished names the clients that were cut. The count of streams stays the last line.
func (p *drainProgress) printFinished(ctx context.Context) {
	p.left = 0
	cut := p.awaitCuts(ctx)
	p.printCuts(cut)
	p.print(cut)
}

// printUnfinished names the clients that were cut before -wait failed or was interrupted.
func (p *drainProgress) printUnfinished(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
	defer cancel()
	cut, err := p.fetchCuts(ctx)
	if err != nil || cut.Total == 0 {
		return // the caller reports the first error
	}
	p.printCuts(cut)
	if p.wantsJSON() && p.left >= 0 {
		p.print(cut)
	}
}

// awaitCuts returns nil after an error, which is only a warning, since the drain has succeeded.
func (p *drainProgress) awaitCuts(ctx context.Context) *clientList {
	giveUp := time.Now().Add(settleTime)
	for {
		cut, err := p.fetchCuts(ctx)
		if err != nil {
			p.note("srsx: warning: it is not known whether clients were cut: %v", err)
			return nil
		}
		if cut.Pending == 0 || time.Now().After(giveUp) {
			return cut
		}
		if !jobs.Sleep(ctx, pollInterval) {
			return cut
		}
	}
}

func (p *drainProgress) fetchCuts(ctx context.Context) (*clientList, error) {
	within := time.Since(p.started).Milliseconds() + requestTime.Milliseconds()
	var cut clientList
	err := p.api.Get(ctx, fmt.Sprintf("%s/cuts?within=%dms", p.originPath(), within), &cut)
	return &cut, err
}

// requestTime allows for the way of a request to the farthest peer, which counts back from its arrival.
const requestTime = 500 * time.Millisecond

// printCuts prints the text form. In JSON the cuts are part of the last line.
func (p *drainProgress) printCuts(cut *clientList) {
	if cut == nil || p.wantsJSON() {
		return
	}
	_ = p.printLines(cut.lines("cut"))
	if cut.Pending > 0 && p.left == 0 {
		_ = p.printLine("without media from another origin so far: " + plural(cut.Pending, "client"))
	}
}
