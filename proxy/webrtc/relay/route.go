package relay

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"encoding/hex"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

// ufragSize is the length of a ufrag and of its password. SRS accepts up to 32 characters.
const ufragSize = 32

// Layout of a decoded ufrag.
const (
	publishBit  = 0x80 // in byte 0; the other bits are the key ID
	atOrigin    = 1    // short fingerprint of the incarnation
	atExpiry    = 6    // 16 bits, in steps
	atStream    = 8    // hash
	atNonce     = 12
	tokenSize   = 2
	atMAC       = 16
	routeSize   = 20
	passwordLen = 20
)

// expiryStep is the unit of the expiry. 16 bits wrap after 455 days, so a lifetime must be below half of
// that.
const expiryStep = 10 * time.Minute

// ufragEncoding uses only letters and digits, which pass through a URL query unescaped.
var ufragEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding) //nolint:gochecknoglobals // a constant

// Key signs routes. All peers of a cluster share it.
type Key [32]byte

// Route is the content of a signed ICE ufrag. It lets any peer route a session's first datagram.
type Route struct {
	Origin  fingerprint.Short // of the incarnation that has the session
	Stream  StreamHash        // see [RouteOf]
	Publish bool

	// token is the digest of a preview's token, as bytes. Its start replaces that of the nonce, and only [tokenOf] reads it.
	token string
}

// StreamHash identifies a stream within one origin.
type StreamHash [4]byte

// HashStream returns the hash of a stream.
func HashStream(s lb.Stream) StreamHash {
	sum := sha256.Sum256([]byte(s.String()))
	return StreamHash(sum[:4])
}

// Make returns a new ufrag and its password. The ufrag can open flows until expiry.
func (k *Key) Make(r Route, expiry time.Time) (ufrag, password string) {
	var b [routeSize]byte
	b[0] = k.id()
	if r.Publish {
		b[0] |= publishBit
	}
	copy(b[atOrigin:], r.Origin[:])
	binary.BigEndian.PutUint16(b[atExpiry:], steps(expiry))
	copy(b[atStream:], r.Stream[:])
	_, _ = rand.Read(b[atNonce:atMAC]) // never fails
	copy(b[atNonce:atNonce+tokenSize], r.token)

	sum := k.sum(b[:atMAC])
	copy(b[atMAC:], sum[:])
	return ufragEncoding.EncodeToString(b[:]), password32(sum)
}

// Read returns the route and password of a ufrag, unless it is expired or forged. A 32-bit MAC is
// enough: an attacker that guesses it still lacks the password.
func (k *Key) Read(ufrag []byte, now time.Time) (r Route, password string, ok bool) {
	var b [routeSize]byte
	if len(ufrag) != ufragSize {
		return Route{}, "", false
	}
	if _, err := ufragEncoding.Decode(b[:], ufrag); err != nil || b[0]&^publishBit != k.id() {
		return Route{}, "", false
	}
	if int16(binary.BigEndian.Uint16(b[atExpiry:])-steps(now)) < 0 {
		return Route{}, "", false
	}
	sum := k.sum(b[:atMAC])
	if !hmac.Equal(sum[:routeSize-atMAC], b[atMAC:]) {
		return Route{}, "", false
	}
	return Route{
		Origin: fingerprint.Short(b[atOrigin:]), Stream: StreamHash(b[atStream:]), Publish: b[0]&publishBit != 0,
	}, password32(sum), true
}

// tokenOf returns the start of the token's digest in the valid ufrag of a preview.
func tokenOf(ufrag string) string {
	b, _ := ufragEncoding.DecodeString(ufrag) // Read has checked it
	return hex.EncodeToString(b[atNonce:][:tokenSize])
}

func steps(t time.Time) uint16 { return uint16(t.Unix() / int64(expiryStep/time.Second)) }

// id is a 7-bit fingerprint of the key.
func (k *Key) id() byte {
	sum := sha256.Sum256(k[:])
	return sum[0] &^ publishBit
}

// sum returns the MAC of b, followed by the bytes of the password.
func (k *Key) sum(b []byte) [sha256.Size]byte {
	mac := hmac.New(sha256.New, k[:])
	_, _ = mac.Write([]byte("srsx ufrag\x00"))
	_, _ = mac.Write(b)
	return [sha256.Size]byte(mac.Sum(nil))
}

func password32(sum [sha256.Size]byte) string {
	return ufragEncoding.EncodeToString(sum[routeSize-atMAC:][:passwordLen])
}
