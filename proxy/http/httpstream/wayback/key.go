package wayback

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"net/netip"
	"strings"
)

// Key signs the address to which an edge leads viewers back. The links on that way carry the viewer's admission,
// so they must not lead to a host of a stranger's choice. The zero value accepts no address.
type Key [32]byte

// ForEdge derives from the cluster's key that of an edge, by the name of its token or else by its own. An edge
// outside the cluster learns only that key.
func (k Key) ForEdge(name string) Key {
	token, _, _ := strings.Cut(name, "/")

	return Key(k.mac("edge " + token))
}

// Sign returns a mark that an edge accepts only from one viewer, or from all if viewer is zero. Name the viewer if
// Base has come from its Host header, in which a stranger can ask for any host.
func (k Key) Sign(m Mark, viewer netip.Addr) Mark {
	const size = 12 // bytes

	m.proof = base64.RawURLEncoding.EncodeToString(k.mac("base " + m.Base + " " + viewer.Unmap().String())[:size])

	return m
}

// Check returns a viewer's mark, without its Base unless a peer has signed that. The Base of a mark that returns
// needs no proof: it is only compared with the addresses of known edges.
func (k Key) Check(m Mark, viewer netip.Addr) Mark {
	if m.Base == "" || m.Returns() {
		return m
	}

	isSignedFor := func(addr netip.Addr) bool { return hmac.Equal([]byte(m.proof), []byte(k.Sign(m, addr).proof)) }
	isSigned := k != Key{} && (isSignedFor(netip.Addr{}) || isSignedFor(viewer))
	if !isSigned {
		m.Base = ""
	}

	return m
}

func (k Key) mac(text string) []byte {
	mac := hmac.New(sha256.New, k[:])
	_, _ = mac.Write([]byte(text))

	return mac.Sum(nil)
}
