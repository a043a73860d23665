package admit

import (
	"hash/maphash"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
)

// Grant is a request that the rules and hooks have allowed within a session.
type Grant struct {
	Stream lb.Stream
	Host   string
	File   string
	Query  string
	Show   show.ID
	Kind   GrantKind

	WhileOpen bool // the stream was open to all, so the request has proved nothing
}

// GrantKind says why a request was allowed.
type GrantKind int

// Kinds of grants.
const (
	ByName     GrantKind = iota // the viewer's parameters allow the file
	BySession                   // no other stream has a claim to the file's series
	ByLink                      // the rules allow a playlist with a hint; the hooks were not asked
	ByRedirect                  // the parameters allow the stream at its other address
	ByManifest                  // the parameters have brought a DASH manifest, and so allow its files
	ToShow                      // they were allowed while the show was on air
	AfterShow                   // they were allowed after its end, which is enough for a recording
	ToPull                      // an edge has got a playlist while the show was on air
	ByOrigin                    // the origin has sent a playlist to this user agent
	InDoubt                     // the parameters have passed as new ones, while this peer could not tell the show
	Played                      // the parameters have brought a list of segments
)

var seed = maphash.MakeSeed() //nolint:gochecknoglobals // a constant

// GrantSet holds the hashes of a session's grants. It is safe for concurrent use.
type GrantSet struct {
	mu    sync.Mutex           // guards the rest
	known map[uint64]time.Time // when each was last added
}

// Has reports whether the set has a grant.
func (g *GrantSet) Has(key Grant) bool { return !g.addedAt(key).IsZero() }

// addedAt returns when a grant was last added, or zero.
func (g *GrantSet) addedAt(key Grant) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()

	return g.known[maphash.Comparable(seed, key)]
}

// Add adds a grant. A full set forgets all others.
func (g *GrantSet) Add(key Grant) {
	const maxGrants = 1 << 14 // then the hooks are asked again
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.known == nil || len(g.known) >= maxGrants {
		g.known = make(map[uint64]time.Time)
	}
	g.known[maphash.Comparable(seed, key)] = time.Now()
}
