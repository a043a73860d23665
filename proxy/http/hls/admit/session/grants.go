package session

import (
	"hash/maphash"
	"sync"

	"srsx/lb"
)

// Grant is a request that the rules and hooks have allowed within a session.
type Grant struct {
	Stream lb.Stream
	Host   string
	File   string
	Query  string
	Kind   GrantKind
}

// GrantKind says why a request was allowed.
type GrantKind int

// Kinds of grants.
const (
	ByName     GrantKind = iota // the viewer's parameters allow the file
	BySession                   // no other stream has a claim to the file's series
	ByLink                      // the rules allow a playlist with a hint; the hooks were not asked
	ByRedirect                  // the parameters allow the stream at its other address
)

// GrantSet holds the hashes of a session's grants. It is safe for concurrent use.
type GrantSet struct {
	mu    sync.Mutex // guards the rest
	seed  maphash.Seed
	known map[uint64]struct{}
}

// Has reports whether the set has a grant.
func (g *GrantSet) Has(key Grant) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil {
		return false
	}
	_, ok := g.known[maphash.Comparable(g.seed, key)]
	return ok
}

// Add adds a grant. A full set forgets all others.
func (g *GrantSet) Add(key Grant) {
	const maxGrants = 1 << 14 // then the hooks are asked again
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil || len(g.known) >= maxGrants {
		g.seed = maphash.MakeSeed()
		g.known = make(map[uint64]struct{})
	}
	g.known[maphash.Comparable(g.seed, key)] = struct{}{}
}
