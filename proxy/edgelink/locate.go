package edgelink

import (
	"context"

	"srsx/lb"
)

// Locator sends viewers to edges; see package locate.
type Locator interface {
	HandIn(report lb.EdgeReport) error
	DrainOf(edge string) lb.EdgeDrain
	Locate(ctx context.Context, question lb.EdgeQuestion) []lb.EdgeSite
}

// Report gives the edge's report to the [Locator] of upstream, and returns the edge's drain.
func (c *Client) Report(ctx context.Context, report lb.EdgeReport) (lb.EdgeDrain, error) {
	return callReport.AskVia(ctx, c.send, report)
}

// WayKey returns the result of [HubConfig.WayKey] at upstream. It is zero until upstream has sent one.
func (c *Client) WayKey() (key [32]byte) {
	copy(key[:], c.known.Load().WayKey)

	return key
}

// Locate asks the [Locator] of upstream. In the answer, this edge has the name that it uses itself.
func (c *Client) Locate(ctx context.Context, question lb.EdgeQuestion) ([]lb.EdgeSite, error) {
	found, err := ask(ctx, c, callLocate, question)
	for i, site := range found.Sites {
		if site.Name == found.Asker {
			found.Sites[i].Name = c.config.Name
		}
	}

	return found.Sites, err
}

func (l *link) report(_ context.Context, report lb.EdgeReport) (lb.EdgeDrain, error) {
	report.Name = l.Name
	report.NotReady = printable(report.NotReady, maxName*2)

	err := l.hub.config.Locator.HandIn(report)
	if err != nil {
		return lb.EdgeDrain{}, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	report.Pulls = nil
	if report.Made >= l.state.report.Made {
		l.state.report = report
	}

	return l.hub.config.Locator.DrainOf(l.Name), nil
}

// withdrawReport stops the peers from sending viewers to the edge, before its last report expires.
func (l *link) withdrawReport() {
	report := l.read().report
	if report.Name == "" {
		return
	}

	report.Made++
	report.NotReady = "its link has ended"
	if !l.hasToken() {
		report.NotReady = "its token was removed"
	}

	_ = l.hub.config.Locator.HandIn(report) // it has passed the checks before
}

func (l *link) locate(ctx context.Context, question lb.EdgeQuestion) (locateAnswer, error) {
	if len(question.Stream) > maxClientText {
		return locateAnswer{}, errTooLong
	}

	return locateAnswer{l.Name, l.hub.config.Locator.Locate(ctx, question)}, nil
}
