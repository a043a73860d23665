package hls

import (
	"hash/maphash"
	"sync"

	"srsx/lb"
)

// grant is a request that the rules and hooks have allowed within a session.
type grant struct {
	stream lb.Stream
	host   string
	file   string
	query  string
	kind   grantKind
}

type grantKind int

const (
	byName     grantKind = iota // the viewer's parameters allow the file
	bySession                   // no other stream has a claim to the file's series
	byLink                      // the rules allow a playlist with a hint; the hooks were not asked
	byRedirect                  // the parameters allow the stream at its other address; see layout.go
)

// grantSet holds the hashes of a session's grants. It is safe for concurrent use.
type grantSet struct {
	mu    sync.Mutex // guards the rest
	seed  maphash.Seed
	known map[uint64]struct{}
}

func (g *grantSet) has(key grant) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil {
		return false
	}
	_, ok := g.known[maphash.Comparable(g.seed, key)]
	return ok
}

func (g *grantSet) add(key grant) {
	const maxGrants = 1 << 14 // then the hooks are asked again
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil || len(g.known) >= maxGrants {
		g.seed = maphash.MakeSeed()
		g.known = make(map[uint64]struct{})
	}
	g.known[maphash.Comparable(g.seed, key)] = struct{}{}
}
