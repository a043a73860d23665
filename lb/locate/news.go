package locate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

const callNews = group.Call[news, group.Nothing](group.EdgeNews)

// news has a peer's own report, and those of the outside edges that report to it.
type news struct {
	From      string          `json:"from"`
	Bystander bool            `json:"bystander,omitempty"` // an edge that has not chosen lately
	Reports   []lb.EdgeReport `json:"reports"`
	Seen      *observations   `json:"seen,omitempty"`
}

// Run sends reports until ctx ends. Only one process of a peer may run it.
func (l *Locator) Run(ctx context.Context) {
	l.isRunning.Store(true)
	defer l.isRunning.Store(false)

	// Messages overlap, so that a silent or distant peer delays no report to the others.
	var sending sync.WaitGroup
	defer sending.Wait()
	inBackground := func(send func(context.Context)) func(context.Context) error {
		return jobs.Func(func(ctx context.Context) { sending.Go(func() { send(ctx) }) })
	}

	work := []jobs.Job{
		{Name: "edges.tell", Wake: l.hasNews, Pause: newsPause, Do: inBackground(l.tell)},
		{Name: "edges.observe", Every: time.Second, Do: inBackground(l.observe)},
		{Name: "edges.forget", Every: time.Second, Do: jobs.Func(l.forget)},
	}
	if l.reports() {
		work = append(work, jobs.Job{Name: "edges.report", AtStart: true, Every: ReportInterval, Do: inBackground(l.report)})
	}

	jobs.Run(ctx, work...)
}

// HandIn takes the report of an edge outside the group, and passes it on to the other peers. The caller must
// have checked that the edge may use its name. It fails for a report that no edge would make.
func (l *Locator) HandIn(report lb.EdgeReport) error {
	if err := check(report); err != nil {
		return err
	}

	l.post(l.config.Drains.mark(report))

	return nil
}

// Leave tells all peers to send no more viewers to this edge, and waits a second for them at most.
func (l *Locator) Leave(ctx context.Context) (undo func()) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	l.stops.Add(1)
	if l.reports() && l.isRunning.Load() { // after a hot restart, the successor speaks for the edge
		l.report(ctx)
	}

	l.toldStops.Add(1)

	return func() {
		l.toldStops.Add(-1)
		l.stops.Add(-1)
	}
}

func (l *Locator) reports() bool { return l.config.IsPublic || l.config.Upstream != nil }

func (l *Locator) ownReport() lb.EdgeReport {
	report := l.config.Drains.mark(l.config.Measure())

	l.mu.Lock()
	defer l.mu.Unlock()

	l.lastMade = max(l.lastMade+1, time.Now().UnixMicro())
	report.Made = l.lastMade
	report.Stopping = l.stops.Load() > 0
	report.Pulls = report.Pulls[:min(len(report.Pulls), maxPulls)]

	return report
}

func (l *Locator) report(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()

	report := l.ownReport()

	l.mu.Lock()
	l.board.Hear(report, time.Now())
	l.mu.Unlock()

	if l.config.Upstream != nil {
		drain, err := l.config.Upstream.Report(ctx, report)
		if err == nil { // the link logs its failures, and the next report replaces this one
			l.drain.Store(&drain)
		}
	}

	l.send(ctx, report)
}

func (l *Locator) post(report lb.EdgeReport) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.board.Hear(report, time.Now())
	if report.Made >= l.unsent[report.Name].Made {
		l.unsent[report.Name] = report
	}

	jobs.Signal(l.hasNews)
}

// tell passes on the reports that were handed in.
func (l *Locator) tell(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxSilence)
	defer cancel()

	l.mu.Lock()
	reports := slices.Collect(maps.Values(l.unsent))
	clear(l.unsent)
	l.mu.Unlock()

	l.send(ctx, reports...)
}

func (l *Locator) send(ctx context.Context, reports ...lb.EdgeReport) {
	l.mu.Lock()
	message := news{From: l.config.Group.Self().Name, Bystander: l.isBystander(), Reports: reports}
	l.mu.Unlock()

	callNews.Tell(ctx, l.config.Group.Others(), message)
}

func (l *Locator) hear(message news) group.Nothing {
	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	for _, report := range message.Reports {
		l.board.Hear(l.config.Drains.mark(report), now)
	}

	if message.Seen != nil {
		l.observed[message.From] = observations{message.Seen.Unreached, message.Seen.Rates, now}
	}

	delete(l.bystanders, message.From)
	if message.Bystander {
		l.bystanders[message.From] = now
	}

	return group.Nothing{}
}

// isBystander needs l.mu. Most edges are never asked, and counting them would spread viewers for nothing.
func (l *Locator) isBystander() bool {
	return l.config.IsPublic && time.Since(l.lastChoice) > choosingTime
}

func (l *Locator) forget(context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()

	clear(l.asked)
	l.board.Forget(time.Now())
	l.board.edges = slices.DeleteFunc(l.board.edges, func(e *edge) bool { return e.isSilent(time.Now()) && l.DrainOf(e.Name).IsOn })
	maps.DeleteFunc(l.observed, func(_ string, seen observations) bool { return time.Since(seen.heard) > maxSilence })
	maps.DeleteFunc(l.bystanders, func(_ string, heard time.Time) bool { return time.Since(heard) > maxSilence })
}
