package port

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode"
	"unicode/utf8"
	"uuid"

	"srsx/fsm/wire"
)

// The handshake, in full; D dials, A accepts. Integers are big endian.
//
//	D: prelude   kind 1, "srsx" 4, version 1, auth 1, zero 1
//	A: verdict
//	   TLS 1.3, unless auth is 0
//	D: hello
//	A: hello     or a refusal
//	D: proof     or a refusal
//	A: proof     or a refusal
//
// All but the prelude are messages: length 2, code 1, body; the length counts
// code and body. Code 0 continues; any other is a refusal with a text body. Each
// side sends only after it has read, because closing with unread bytes
// would replace the refusal with a reset.
const (
	protocolVersion = 1
	preludeSize     = 8
	maxMessage      = 512 // bytes: the longest hello has 340
	nonceSize       = 32  // bytes
	maxName         = 128 // bytes, of a peer and of a cluster
)

const magic = "srsx"

// errNotHandshake marks a client of another protocol, such as a scanner or health check.
var errNotHandshake = errors.New("not the handshake of the cluster port")

// authMode is a set of authentication methods. Both peers must use the same.
type authMode byte

const (
	authKey  authMode = 1 << iota // a proof by the cluster key inside TLS
	authCert                      // certificates of the cluster's own CA
)

func (g authMode) String() string {
	switch g {
	case 0:
		return "neither key nor certificate"
	case authKey:
		return "the cluster key"
	case authCert:
		return "certificates"
	case authKey | authCert:
		return "the cluster key and certificates"
	default:
		return fmt.Sprintf("authentication mode %d", byte(g))
	}
}

type prelude struct {
	kind    Kind
	version byte
	auth    authMode
}

func (p prelude) encode() []byte {
	b := append([]byte{byte(p.kind)}, magic...)
	return append(b, p.version, byte(p.auth), 0)
}

func parsePrelude(b []byte) (prelude, error) {
	if len(b) != preludeSize || string(b[1:5]) != magic || b[7] != 0 {
		return prelude{}, errNotHandshake
	}
	return prelude{kind: Kind(b[0]), version: b[5], auth: authMode(b[6])}, nil
}

// hello identifies a peer.
type hello struct {
	nonce       [nonceSize]byte
	node        uuid.UUID
	cluster     uuid.UUID // zero for a newcomer
	clusterName string
	nodeName    string
}

// encode returns nonce 32, node 16, cluster 16, and the names of cluster and
// node, each after a byte with its length.
func (h hello) encode() []byte {
	b := slices.Concat(h.nonce[:], h.node[:], h.cluster[:])
	for _, name := range []string{h.clusterName, h.nodeName} {
		b = append(b, byte(len(name)))
		b = append(b, name...)
	}
	return b
}

func parseHello(b []byte) (hello, error) {
	var h hello
	const fixed = nonceSize + 16 + 16
	if len(b) < fixed {
		return hello{}, fmt.Errorf("hello has %d bytes; want at least %d", len(b), fixed)
	}
	copy(h.nonce[:], b)
	copy(h.node[:], b[nonceSize:])
	copy(h.cluster[:], b[nonceSize+16:])
	if h.node == uuid.Nil() {
		return hello{}, errors.New("hello has no node id")
	}

	r := wire.Reader{Rest: b[fixed:]}
	for _, name := range []*string{&h.clusterName, &h.nodeName} {
		*name = string(r.Take(int(r.Byte())))
		if r.Failed {
			return hello{}, errors.New("hello ends within a name")
		}
		if err := checkName(*name); err != nil {
			return hello{}, err
		}
	}

	if len(r.Rest) != 0 {
		return hello{}, fmt.Errorf("hello has %d bytes too many", len(r.Rest))
	}
	return h, nil
}

// checkName accepts names that are safe to log.
func checkName(name string) error {
	if name == "" || len(name) > maxName {
		return fmt.Errorf("name has %d bytes; want 1 to %d", len(name), maxName)
	}
	if !utf8.ValidString(name) {
		return errors.New("name is not UTF-8")
	}
	for _, r := range name {
		if !unicode.IsPrint(r) {
			return fmt.Errorf("name has the character %U", r)
		}
	}
	return nil
}

func writeMessage(w io.Writer, code refusalCode, body []byte) error {
	b := binary.BigEndian.AppendUint16(nil, uint16(1+len(body)))
	b = append(b, byte(code))
	_, err := w.Write(append(b, body...))
	return err
}

// readMessage returns the body of a message. A refusal is returned as an error.
func readMessage(r io.Reader) ([]byte, error) {
	var head [2]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint16(head[:])
	if size == 0 || size > maxMessage {
		return nil, fmt.Errorf("message has %d bytes; want 1 to %d", size, maxMessage)
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(r, b); err != nil {
		return nil, err
	}
	if code := refusalCode(b[0]); code != codeOK {
		return nil, refusalOf(code, b[1:])
	}
	return b[1:], nil
}
