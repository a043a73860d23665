// Package fingerprint names an origin in the hints that clients carry, without revealing its address.
package fingerprint

import (
	"crypto/sha256"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
)

// Full is an opaque name for an origin's incarnation, used in routing hints.
type Full [8]byte

// Short is the start of a [Full] fingerprint, for hints that have little room.
type Short [5]byte

// Of returns the fingerprint of an origin's incarnation.
func Of(id lb.OriginID, inc lb.Incarnation) Full {
	text := appendQuoted(make([]byte, 0, 128), string(id))
	for _, field := range [...]string{inc.Server, inc.Service, inc.PID} {
		text = appendQuoted(append(text, ' '), field)
	}

	sum := sha256.Sum256(text)

	return Full(sum[:8])
}

// appendQuoted is [strconv.AppendQuote], which is slow for the plain names that each HLS request has.
func appendQuoted(to []byte, name string) []byte {
	for _, c := range []byte(name) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			return strconv.AppendQuote(to, name)
		}
	}

	return append(append(append(to, '"'), name...), '"')
}

// Short returns the start of f.
func (f Full) Short() Short { return Short(f[:]) }

// Origins lists the registered origins.
type Origins interface {
	Origin(id lb.OriginID) (lb.OriginStatus, bool)
	Origins() []lb.OriginStatus
}

// Index finds registered origins by fingerprint. The zero value is ready, and safe for
// concurrent use.
type Index struct {
	mu     sync.Mutex
	ids    map[Short]lb.OriginID // guarded by mu
	listed time.Time             // guarded by mu
}

// Find returns the origin of a fingerprint.
func (p *Index) Find(f Full, from Origins, now time.Time) (lb.Origin, bool) {
	o, found := p.FindShort(f.Short(), from, now)
	return o, found && Of(o.ID, o.Incarnation) == f
}

// FindShort returns the origin whose fingerprint starts with f. A miss rebuilds the index, at a
// limited rate: clients keep sending hints for removed origins for hours.
func (p *Index) FindShort(f Short, from Origins, now time.Time) (lb.Origin, bool) {
	const rebuildInterval = 200 * time.Millisecond
	p.mu.Lock()
	id, known := p.ids[f]
	if !known && now.Sub(p.listed) >= rebuildInterval {
		p.listed = now
		p.ids = make(map[Short]lb.OriginID)
		for _, o := range from.Origins() {
			p.ids[Of(o.ID, o.Incarnation).Short()] = o.ID
		}
		id, known = p.ids[f]
	}
	p.mu.Unlock()
	if !known {
		return lb.Origin{}, false
	}
	o, known := from.Origin(id)
	return o.Origin, known && Of(o.ID, o.Incarnation).Short() == f
}
