package client

import (
	"context"
	"net/url"
	"strconv"

	"srsx/lb"
	"srsx/proxy/session/quality/healthview"
)

// The answers about the health of streams.
//
//nolint:revive // documented in healthview
type (
	Verdict       = healthview.Verdict
	HealthFilter  = healthview.Filter
	HealthList    = healthview.List
	HealthSummary = healthview.Summary
	HealthReport  = healthview.Report
)

// HealthPath is the path of the list of live streams with their health.
const HealthPath = "/api/v1/health/streams"

// StreamHealthPath returns the path of one stream's [HealthReport].
func StreamHealthPath(s lb.Stream) string { return HealthPath + "/" + s.String() }

// StreamHealth lists the live streams of all peers with their verdicts, those in trouble first.
func (c *Client) StreamHealth(ctx context.Context, f HealthFilter) (list HealthList, err error) {
	query := url.Values{"prefix": {f.Prefix}, "trouble": {strconv.FormatBool(f.Trouble)}}
	err = c.Get(ctx, HealthPath+"?"+query.Encode(), &list)
	return list, err
}

// InspectStream returns all that the peers know about the health of a stream, which is named as
// [vhost/]app/name. The error is a *[CallError] with status 404 if no peer knows the stream.
func (c *Client) InspectStream(ctx context.Context, name string) (report HealthReport, err error) {
	stream, err := lb.ParseStream(name)
	if err != nil {
		return report, err
	}
	err = c.Get(ctx, StreamHealthPath(stream), &report)
	return report, err
}
