//go:build full

// Package playertest runs Chromium, VLC, GStreamer and Shaka Player with their default buffers, and notes when they
// show a new picture. `make deps` installs them.
package playertest

import (
	"sync"
	"time"
)

// Player plays one address until the test ends, and never starts again. It is safe for concurrent use.
type Player struct {
	Name string

	mu    sync.Mutex // guards the rest
	shown []time.Time
	err   error
}

// HasPlayed reports whether the picture has moved. A player may show its first picture long before that.
func (p *Player) HasPlayed() bool {
	const pictures = 5

	p.mu.Lock()
	defer p.mu.Unlock()

	return len(p.shown) >= pictures
}

// Still returns the longest time without a new picture within a period.
func (p *Player) Still(from, to time.Time) (longest time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, at := range p.shown {
		if at.After(from) && at.Before(to) {
			longest = max(longest, at.Sub(from))
			from = at
		}
	}

	return max(longest, to.Sub(from))
}

// Err returns why the player has ended, or nil.
func (p *Player) Err() error {
	p.mu.Lock()
	defer p.mu.Unlock()

	return p.err
}

func (p *Player) notePicture() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.shown = append(p.shown, time.Now())
}

func (p *Player) noteEnd(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.err = err
}
