package rtmpwire

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"sync"
)

// ErrVersion means that the first byte of a peer is not RTMP's version 3.
var ErrVersion = errors.New("not RTMP: version byte is not 3")

const (
	version       = 3
	handshakeSize = 1536 // bytes of C1, S1, C2 and S2 (RTMP 1.0 section 5.2)
	digestSize    = sha256.Size
)

// The keys of the complex handshake are public. Flash players require them.
const (
	playerText = "Genuine Adobe Flash Player 001"
	serverText = "Genuine Adobe Flash Media Server 001"
	keyTail    = "\xf0\xee\xc2\x4a\x80\x68\xbe\xe8\x2e\x00\xd0\xd1\x02\x9e\x7e\x57" +
		"\x6e\xec\x5d\x2d\x29\x80\x6f\xab\x93\xb8\xe6\x36\xcf\xeb\x31\xae"
)

// The digest is in one of two blocks of C1 or S1. The block's first four bytes give its offset.
const (
	firstDigest  = 8
	secondDigest = 772
)

// Accept runs the server side of the handshake: the complex one if C1 has a digest, else the
// simple one. The caller sets the deadline.
func Accept(rw io.ReadWriter) error {
	h, s1, s2 := newHandshake()
	defer handshakePool.Put(h)
	err := readVersion(rw, "C0")
	if err != nil {
		return err
	}
	_, err = io.ReadFull(rw, s2) // S2 echoes C1
	if err != nil {
		return fmt.Errorf("read C1: %w", err)
	}
	base, digest := findDigest(h.player, s2)
	if digest != nil {
		copy(s1[4:8], []byte{4, 5, 0, 1})  // any version but zero
		copy(digestAt(h.server, s1, base)) // the client looks where it put its own
		signEcho(s2, digest)
	}
	_, err = rw.Write(h.b[:])
	if err != nil {
		return fmt.Errorf("write S0, S1 and S2: %w", err)
	}
	_, err = io.ReadFull(rw, s1)
	if err != nil {
		return fmt.Errorf("read C2: %w", err)
	}
	return nil // C2 is not checked, because clients echo different things
}

// Connect runs the client side of the simple handshake. The caller sets the deadline.
func Connect(rw io.ReadWriter) error {
	h, s1, _ := newHandshake()
	defer handshakePool.Put(h)
	err := h.greet(rw)
	if err != nil {
		return err
	}
	err = readVersion(rw, "S0")
	if err != nil {
		return err
	}
	_, err = io.ReadFull(rw, h.b[1:])
	if err != nil {
		return fmt.Errorf("read S1 and S2: %w", err)
	}
	_, err = rw.Write(s1) // C2 echoes S1
	if err != nil {
		return fmt.Errorf("write C2: %w", err)
	}
	return nil
}

// Greet is the first step of [Connect], for a health check that needs only a sign of life.
func Greet(w io.Writer) error {
	h, _, _ := newHandshake()
	defer handshakePool.Put(h)
	return h.greet(w)
}

type handshake struct {
	b              [1 + 2*handshakeSize]byte
	player, server hash.Hash
}

var handshakePool = sync.Pool{New: func() any { //nolint:gochecknoglobals // see buffers
	return &handshake{player: newMAC([]byte(playerText)), server: newMAC([]byte(serverText))}
}}

// newHandshake returns a buffer with the version, a random C1 or S1, and space for an echo.
func newHandshake() (h *handshake, first, echo []byte) {
	h, _ = handshakePool.Get().(*handshake)
	h.b[0] = version
	first = h.b[1 : 1+handshakeSize]
	echo = h.b[1+handshakeSize:]
	clear(first[:8])            // time and version
	_, _ = rand.Read(first[8:]) // never fails
	return h, first, echo
}

func (h *handshake) greet(w io.Writer) error {
	_, err := w.Write(h.b[:1+handshakeSize])
	if err != nil {
		return fmt.Errorf("write C0 and C1: %w", err)
	}
	return nil
}

func readVersion(r io.Reader, name string) error {
	var b [1]byte
	_, err := io.ReadFull(r, b[:])
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	if b[0] != version {
		return ErrVersion
	}
	return nil
}

// digestAt returns the digest field of C1 or S1, and the value that it should have.
func digestAt(mac hash.Hash, b []byte, base int) (field, want []byte) {
	at := base + 4 + (int(b[base])+int(b[base+1])+int(b[base+2])+int(b[base+3]))%728
	return b[at : at+digestSize], sum(mac, b[:at], b[at+digestSize:])
}

// findDigest returns the valid digest of C1 or S1, or nil.
func findDigest(mac hash.Hash, b []byte) (base int, digest []byte) {
	for _, base := range []int{secondDigest, firstDigest} {
		if field, want := digestAt(mac, b, base); hmac.Equal(field, want) {
			return base, want
		}
	}
	return 0, nil
}

// signEcho signs S2 with the digest of C1.
func signEcho(s2, digest []byte) {
	const end = handshakeSize - digestSize
	key := sum(newMAC([]byte(serverText+keyTail)), digest)
	copy(s2[end:], sum(newMAC(key), s2[:end]))
}

func newMAC(key []byte) hash.Hash { return hmac.New(sha256.New, key) }

func sum(mac hash.Hash, parts ...[]byte) []byte {
	mac.Reset()
	for _, part := range parts {
		_, _ = mac.Write(part)
	}
	return mac.Sum(nil)
}
