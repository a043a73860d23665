package proxy

import (
	"crypto/sha256"
	"fmt"
	"sync"
	"time"

	"srsx/lb"
)

// Fingerprint is a short, opaque name for an origin's incarnation, used in routing hints.
type Fingerprint [8]byte

// ShortFingerprint is the start of a [Fingerprint], for hints that have little room.
type ShortFingerprint [5]byte

// FingerprintOf returns the fingerprint of an origin's incarnation.
func FingerprintOf(id lb.OriginID, inc lb.Incarnation) Fingerprint {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", id, inc.Server, inc.Service, inc.PID))
	return Fingerprint(sum[:8])
}

// Short returns the start of f.
func (f Fingerprint) Short() ShortFingerprint { return ShortFingerprint(f[:]) }

// Origins lists the registered origins.
type Origins interface {
	Origin(id lb.OriginID) (lb.OriginStatus, bool)
	Origins() []lb.OriginStatus
}

// OriginIndex finds registered origins by fingerprint. The zero value is ready, and safe for
// concurrent use.
type OriginIndex struct {
	mu     sync.Mutex
	ids    map[ShortFingerprint]lb.OriginID // guarded by mu
	listed time.Time                        // guarded by mu
}

// Find returns the origin of a fingerprint.
func (p *OriginIndex) Find(f Fingerprint, from Origins, now time.Time) (lb.Origin, bool) {
	o, found := p.FindShort(f.Short(), from, now)
	return o, found && FingerprintOf(o.ID, o.Incarnation) == f
}

// FindShort returns the origin whose fingerprint starts with f. A miss rebuilds the index, at a
// limited rate: clients keep sending hints for removed origins for hours.
func (p *OriginIndex) FindShort(f ShortFingerprint, from Origins, now time.Time) (lb.Origin, bool) {
	const rebuildInterval = 200 * time.Millisecond
	p.mu.Lock()
	id, known := p.ids[f]
	if !known && now.Sub(p.listed) >= rebuildInterval {
		p.listed = now
		p.ids = make(map[ShortFingerprint]lb.OriginID)
		for _, o := range from.Origins() {
			p.ids[FingerprintOf(o.ID, o.Incarnation).Short()] = o.ID
		}
		id, known = p.ids[f]
	}
	p.mu.Unlock()
	if !known {
		return lb.Origin{}, false
	}
	o, known := from.Origin(id)
	return o.Origin, known && FingerprintOf(o.ID, o.Incarnation).Short() == f
}
