// Package handoff joins the HLS segments of two origins in a planned move, and saves those that players still need.
package handoff

import (
	"context"
	"time"

	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

// Config configures a [Manager]. All fields are required.
type Config struct {
	Streams   *route.Streams
	Fetcher   *fetch.Fetcher
	Client    *http1.Client
	Playlists *continuity.Tracker
}

// Manager runs a peer's handoffs and keeps the segments that they save. It is safe for concurrent use.
type Manager struct {
	Config

	saved  savedSegments
	ctx    context.Context //nolint:containedctx // handoffs outlive requests and sessions
	cancel context.CancelFunc
}

// New returns a manager. Call Sweep regularly, and Close at the end.
func New(config Config) *Manager {
	m := &Manager{Config: config}
	m.saved.byKey = make(map[savedKey]Segment)
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Sweep frees the segments that are older than [SavedTTL].
func (m *Manager) Sweep(now time.Time) { m.saved.sweep(now) }

// Close stops the running handoffs.
func (m *Manager) Close() { m.cancel() }
