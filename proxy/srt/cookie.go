package srt

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"time"

	"srsx/proxy/srt/wire"
)

// caller identifies a client's SRT socket.
type caller struct {
	addr netip.AddrPort
	id   uint32
}

// cookies are SYN cookies: they verify a caller's address without storing any state.
type cookies struct{ key [32]byte }

func newCookies() cookies {
	var c cookies
	_, _ = rand.Read(c.key[:]) // never fails
	return c
}

func period(at time.Time) int64 { return at.UnixNano() / int64(cookiePeriod) }

// compute hashes the key with the caller. Fixed-size fields rule out length extension.
func (c *cookies) compute(client caller, period int64) uint32 {
	var text [32 + 16 + 2 + 4 + 8]byte
	copy(text[:], c.key[:])
	addr := client.addr.Addr().As16()
	copy(text[32:], addr[:])
	binary.BigEndian.PutUint16(text[48:], client.addr.Port())
	binary.BigEndian.PutUint32(text[50:], client.id)
	binary.BigEndian.PutUint64(text[54:], uint64(period))
	sum := sha256.Sum256(text[:])
	return binary.BigEndian.Uint32(sum[:])
}

func (c *cookies) valid(cookie uint32, client caller, at time.Time) bool {
	now := period(at)
	return cookie == c.compute(client, now) || cookie == c.compute(client, now-1)
}

// outcome is how a flow finished. The zero value is a connection that has ended.
type outcome struct {
	rejected bool
	reason   wire.Reason
}

// maxOutcomes bounds the cache per period. A caller that is left out can merely connect again.
const maxOutcomes = 1 << 16

// outcomeCache remembers finished callers while their cookies are valid, so that a late or replayed
// conclusion opens no flow.
type outcomeCache struct {
	period            int64
	current, previous map[caller]outcome
}

// rotate drops entries from before the previous period.
func (a *outcomeCache) rotate(at time.Time) {
	switch now := period(at); {
	case now == a.period && a.current != nil:
	case now == a.period+1:
		a.previous = a.current
		a.current = make(map[caller]outcome)
		a.period = now
	default:
		a.previous = nil
		a.current = make(map[caller]outcome)
		a.period = now
	}
}

func (a *outcomeCache) put(client caller, result outcome, at time.Time) {
	a.rotate(at)
	if len(a.current) < maxOutcomes {
		a.current[client] = result
	}
}

func (a *outcomeCache) get(client caller, at time.Time) (result outcome, known bool) {
	a.rotate(at)
	result, known = a.current[client]
	if !known {
		result, known = a.previous[client]
	}
	return result, known
}
