// Package session groups HLS requests into the sessions of viewers and pulls, which follow their streams to
// other origins.
package session

import (
	"hash/maphash"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/route"
)

// Config configures a [Registry]. All fields are required.
type Config struct {
	Streams  *route.Streams
	Upstream proxy.Opener  // opens pulls
	Hold     time.Duration // least life of a session after its last request
	// OnMove is called for each playlist of a session that leaves an origin in a planned move.
	OnMove func(of Source, from lb.Origin)
}

// Registry holds a peer's sessions, and makes them follow their streams. It is safe for concurrent use.
type Registry struct {
	Config

	Viewers *Table
	Pulls   *Table // one for each stream: at an edge, and for renditions at a proxy

	seed maphash.Seed
}

// NewRegistry returns an empty registry. Call Sweep regularly, and Close at the end.
func NewRegistry(config Config) *Registry {
	r := &Registry{Config: config, Viewers: newTable(config.Hold), Pulls: newTable(config.Hold), seed: maphash.MakeSeed()}

	r.watch(r.Pulls)
	if !config.Streams.IsEdge { // the viewers of an edge have no origin
		r.watch(r.Viewers)
	}
	return r
}

// Mark hashes a text for [Marks]. The empty text gives zero.
func (r *Registry) Mark(text string) uint64 {
	if text == "" {
		return 0
	}
	return maphash.String(r.seed, text)
}

// HasViewers reports whether any viewer has a session.
func (r *Registry) HasViewers() bool { return len(r.Viewers.all()) > 0 }

// Sweep ends the sessions that have expired.
func (r *Registry) Sweep(now time.Time) {
	r.Viewers.sweep(now)
	r.Pulls.sweep(now)
}

// Close ends all sessions. No request may be running.
func (r *Registry) Close() {
	r.Viewers.close()
	r.Pulls.close()
}
