// Package handoff joins the HLS segments of two origins in a planned move.
package handoff

import (
	"context"
	"runtime/debug"

	"golang.org/x/sync/semaphore"

	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/transport/http1"
)

// maxMemory bounds the segments that all handoffs compare at a time, in bytes. So does a quarter of the heap's
// limit. Further segments are not cut.
const maxMemory = 256 << 20

// Config configures a [Manager]. All fields are required.
type Config struct {
	Streams   *route.Streams
	Fetcher   *fetch.Fetcher
	Client    *http1.Client
	Playlists *continuity.Tracker
	Store     *store.Store
}

// Manager runs a peer's handoffs. It is safe for concurrent use.
type Manager struct {
	Config

	memory *semaphore.Weighted // see maxMemory
	ctx    context.Context     //nolint:containedctx // handoffs outlive requests and sessions
	cancel context.CancelFunc
}

// New returns a manager. Call Close at the end.
func New(config Config) *Manager {
	m := &Manager{Config: config, memory: semaphore.NewWeighted(min(maxMemory, debug.SetMemoryLimit(-1)/4))}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m
}

// Close stops the running handoffs.
func (m *Manager) Close() { m.cancel() }
