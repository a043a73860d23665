package edgelink

import (
	"context"

	"srsx/lb"
	"srsx/lb/group"
)

// Locator sends viewers to edges; see package locate.
type Locator interface {
	HandIn(report lb.EdgeReport) error
	Locate(ctx context.Context, question lb.EdgeQuestion) []lb.EdgeSite
}

// Report gives the edge's report to the [Locator] of upstream.
func (c *Client) Report(ctx context.Context, report lb.EdgeReport) error {
	_, err := callReport.AskVia(ctx, c.send, report)

	return err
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

func (l *link) report(_ context.Context, report lb.EdgeReport) (group.Nothing, error) {
	report.Name = l.Name
	report.NotReady = printable(report.NotReady, maxName*2)

	err := l.hub.config.Locator.HandIn(report)
	if err != nil {
		return group.Nothing{}, err
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	report.Pulls = nil
	if report.Made >= l.state.report.Made {
		l.state.report = report
	}

	return group.Nothing{}, nil
}

// withdrawReport stops the peers from sending viewers to the edge, before its last report expires.
func (l *link) withdrawReport() {
	report := l.read().report
	if report.Name == "" {
		return
	}

	report.Made++
	report.NotReady = "its token was removed"
	_ = l.hub.config.Locator.HandIn(report) // it has passed the checks before
}

func (l *link) locate(ctx context.Context, question lb.EdgeQuestion) (locateAnswer, error) {
	if len(question.Stream) > maxClientText {
		return locateAnswer{}, errTooLong
	}

	return locateAnswer{l.Name, l.hub.config.Locator.Locate(ctx, question)}, nil
}
