package continuity

import (
	"runtime/debug"
	"time"

	"srsx/proxy/gate/show"
)

const (
	// maxMemory bounds what a tracker keeps, in bytes. Beyond it further playlists pass
	// untracked, and further audiences get the numbers without the last playlist.
	maxMemory    = 128 << 20
	playlistCost = 1536 // bytes, beside its name

	// Lifetimes after the last use.
	viewTTL       = time.Minute // and three target durations
	sweepInterval = 10 * time.Second
)

// Memory is how long a tracker keeps changed numbers after their last use. A paused player comes back.
const Memory = time.Hour

// memoryLimit is maxMemory, or an eighth of the heap's limit if that is less.
func memoryLimit() int64 { return min(maxMemory, debug.SetMemoryLimit(-1)/8) }

func (t *Tracker) find(name string) *playlist {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.playlists[name]
	if p != nil {
		p.used = time.Now()
	}
	return p
}

// lock returns a request's playlist with its mutex held, or an empty one if it is not tracked.
func (t *Tracker) lock(r *Request) *playlist {
	p := t.find(r.Playlist)
	if p == nil {
		p = new(playlist)
	}

	p.mu.Lock()

	return p
}

// add returns a playlist, which may be new; nil: there is no room.
func (t *Tracker) add(name string) *playlist {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.playlists[name] == nil && t.used.Load() < t.limit {
		t.playlists[name] = &playlist{views: make(map[string]*view), used: time.Now()}
		t.used.Add(int64(playlistCost + len(name)))
	}
	return t.playlists[name]
}

// store replaces the view of an audience, or removes it if v is nil or does not fit. p.mu is held.
func (t *Tracker) store(p *playlist, audience string, v *view) {
	if old := p.views[audience]; old != nil {
		t.used.Add(-int64(old.size()))
	}

	room := t.limit * 3 / 4 // the rest is for numbers, which matter more
	if v == nil || t.used.Load() >= room {
		delete(p.views, audience)
		return
	}

	t.used.Add(int64(v.size()))
	p.views[audience] = v
}

// enterShow forgets the last playlists of another show. The numbers stay, for viewers that are admitted to both.
// p.mu is held.
func (t *Tracker) enterShow(p *playlist, id show.ID) {
	if id == "" || id == p.Show {
		return
	}

	p.Show = id
	for audience := range p.views {
		t.store(p, audience, nil)
	}
}

// Sweep forgets unused playlists. Calling it often is cheap.
func (t *Tracker) Sweep(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if now.Sub(t.swept) < sweepInterval {
		return
	}
	t.swept = now
	for name, p := range t.playlists {
		p.mu.Lock()
		for audience, v := range p.views {
			if time.Since(v.seen) > viewTTL+v.targets(3) {
				t.store(p, audience, nil)
			}
		}
		lifetime := Memory
		if !p.isRewritten() { // its numbers are the origin's
			lifetime = sweepInterval
		}
		if len(p.views) == 0 && time.Since(p.used) > lifetime {
			delete(t.playlists, name)
			t.used.Add(-int64(playlistCost + len(name)))
		}
		p.mu.Unlock()
	}
}
