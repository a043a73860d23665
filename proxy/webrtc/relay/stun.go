package relay

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"

	"github.com/pion/stun/v4"
)

type transactionID = [stun.TransactionIDSize]byte

// stunMessage is a reusable STUN message (RFC 8489).
type stunMessage struct{ stun.Message }

var stunMessages = sync.Pool{New: func() any { return new(stunMessage) }} //nolint:gochecknoglobals // shared by all readers

func acquireSTUN() *stunMessage {
	m, _ := stunMessages.Get().(*stunMessage)
	return m
}

func (m *stunMessage) release() { stunMessages.Put(m) }

// parse reports whether b is exactly one valid message. It copies b, because pion writes to the
// buffer and past its end while verifying. pion drops unauthenticated attributes that follow
// MESSAGE-INTEGRITY.
func (m *stunMessage) parse(b []byte) bool {
	const headerSize, maxUsername = 20, 513
	// Check the header first: pion's errors allocate, which is costly in a flood of garbage.
	if kindOf(b) != kindSTUN || !stun.IsMessage(b) || len(b) != headerSize+int(binary.BigEndian.Uint16(b[2:])) {
		return false
	}
	m.Raw = slices.Grow(m.Raw[:0], len(b)+sha1.Size)
	if stun.Decode(b, &m.Message) != nil {
		return false
	}
	named := false // a second username is refused: the origin might pick the other one
	for _, a := range m.Attributes {
		isName := a.Type == stun.AttrUsername
		isBadName := isName && (named || a.Length > maxUsername)
		isBadDigest := a.Type == stun.AttrMessageIntegrity && a.Length != sha1.Size
		if isBadName || isBadDigest {
			return false
		}
		named = named || isName
	}
	if !m.Contains(stun.AttrFingerprint) {
		return m.Type.Class != stun.ClassRequest // RFC 8445 section 7.1
	}
	return stun.Fingerprint.Check(&m.Message) == nil
}

// ufrag returns the server's half of the username, or false if m is not an ICE check.
func (m *stunMessage) ufrag() ([]byte, bool) {
	username, _ := m.Attributes.Get(stun.AttrUsername)
	server, _, ok := bytes.Cut(username.Value, []byte{':'})
	return server, ok && m.Type == stun.BindingRequest && m.Contains(stun.AttrMessageIntegrity)
}

// signedWith verifies MESSAGE-INTEGRITY. An empty password never matches.
func (m *stunMessage) signedWith(password stun.MessageIntegrity) bool {
	return len(password) > 0 && password.Check(&m.Message) == nil
}

// response builds an ICE-lite agent's answer to a verified check (RFC 8445 section 7.3.1.2).
func (m *stunMessage) response(from netip.AddrPort, password stun.MessageIntegrity) (*stun.Message, error) {
	mapped := stun.XORMappedAddress{IP: from.Addr().AsSlice(), Port: int(from.Port())}
	return stun.Build(&m.Message, stun.BindingSuccess, mapped, password, stun.Fingerprint)
}
