package srs

import (
	"context"

	"srsx/proxy/origin/kind"
)

// Summaries is the answer of /api/v1/summaries. The heartbeat has it in the field "summaries".
type Summaries struct {
	Data struct {
		Self struct {
			CPU *float64 `json:"cpu_percent"` // a fraction of one core, despite the name
		} `json:"self"`
		System struct {
			CPU         float64 `json:"cpu_percent"` // a fraction of all cores
			Connections int64   `json:"conn_srs"`
			SentBytes   int64   `json:"srs_send_bytes"`
		} `json:"system"`
	} `json:"data"`
}

// defaultMaxConnections applies to a srs.conf without max_connections, and most of those that come with SRS set it too.
const defaultMaxConnections = 1000

// Load returns false if the summaries are empty. SRS has one thread, so it is saturated when it uses a
// whole core.
func (s Summaries) Load() (kind.Load, bool) {
	own := s.Data.Self.CPU
	if own == nil {
		return kind.Load{}, false
	}
	system := s.Data.System
	return kind.Load{
		CPU: *own, HostCPU: system.CPU, Connections: system.Connections, SentBytes: system.SentBytes,
		DefaultMaxConnections: defaultMaxConnections,
	}, true
}

// Load implements [kind.Kind].
func (Kind) Load(ctx context.Context, c kind.Client) (kind.Load, error) {
	if len(c.Origin.Endpoints.API) == 0 {
		return kind.Load{}, kind.ErrUnsupported
	}
	var summaries Summaries
	err := c.JSON(ctx, c.Origin.Endpoints.API[0], "/api/v1/summaries", &summaries)
	if err != nil {
		return kind.Load{}, err
	}
	load, ok := summaries.Load()
	if !ok {
		return kind.Load{}, kind.ErrUnsupported
	}
	return load, nil
}
