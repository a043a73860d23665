package webrtc

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/webrtc/relay"
)

// hintParameter carries a signed resource, so that any peer can route PATCH and DELETE.
const hintParameter = "srsx"

const (
	macSize     = 16            // bytes
	hintHead    = 1 + 8 + 4 + 1 // flags, incarnation, expiry, length of the id
	publishFlag = 1
	ownICEFlag  = 2
	maxHint     = 2048
)

// resource is the session behind a Location.
type resource struct {
	origin  fingerprint.Full // zero: an edge's viewer, or an encoder that the peer terminates
	id      string           // see relay.Ticket
	stream  lb.Stream
	publish bool
	ownICE  bool // the peers handle PATCH, not the origin; see [Server.setOwnLocation]
}

func (r resource) endsAtPeer() bool { return r.origin == fingerprint.Full{} }

// homeParameter names the peer at which a session ends.
const homeParameter = "peer"

// home returns the peers that can have the session.
func (r resource) home(target string) relay.Home {
	if !r.endsAtPeer() {
		return relay.Home{Stream: r.stream}
	}
	_, query, _ := strings.Cut(target, "?")
	return relay.Home{Peer: urltext.SRSQuery(query)[homeParameter]}
}

// sign returns a resource's hint. The MAC also covers target, the path and query at the origin.
func (k Secret) sign(r resource, target string, now time.Time) string {
	b := []byte{0}
	if r.publish {
		b[0] = publishFlag
	}
	if r.ownICE {
		b[0] |= ownICEFlag
	}
	b = append(b, r.origin[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(now.Add(sessionTTL).Unix()))
	b = append(b, byte(len(r.id)))
	b = append(b, r.id...)
	b = append(b, r.stream.String()...)
	return base64.RawURLEncoding.EncodeToString(append(b, k.mac(b, target)...))
}

func (k Secret) mac(b []byte, target string) []byte {
	mac := hmac.New(sha256.New, k[:])
	_, _ = mac.Write([]byte("srsx resource\x00"))
	_ = binary.Write(mac, binary.BigEndian, uint32(len(b)))
	_, _ = mac.Write(b)
	_, _ = mac.Write([]byte(target))
	return mac.Sum(nil)[:macSize]
}

// verify rejects a hint that is forged, expired or meant for another target.
func (k Secret) verify(hint, target string, now time.Time) (r resource, ok bool) {
	if len(hint) > maxHint || strings.ContainsAny(hint, "\r\n") { // which base64 would skip
		return resource{}, false
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(hint)
	if err != nil || len(b) < hintHead+macSize {
		return resource{}, false
	}
	b, mac := b[:len(b)-macSize], b[len(b)-macSize:]
	if !hmac.Equal(mac, k.mac(b, target)) || now.Unix() > int64(binary.BigEndian.Uint32(b[9:])) {
		return resource{}, false
	}
	end := hintHead + int(b[13])
	if end > len(b) {
		return resource{}, false
	}
	stream, err := lb.ParseStream(string(b[end:]))
	return resource{
		origin: fingerprint.Full(b[1:9]), id: string(b[hintHead:end]), stream: stream,
		publish: b[0]&publishFlag != 0, ownICE: b[0]&ownICEFlag != 0,
	}, err == nil
}

// splitHint removes the last hint from a URL. Earlier ones belong to peers further upstream.
func splitHint(u *url.URL) (target, hint string) {
	parts := strings.Split(u.RawQuery, "&")
	for i, part := range slices.Backward(parts) {
		if value, ok := strings.CutPrefix(part, hintParameter+"="); ok {
			return targetText(u.EscapedPath(), strings.Join(slices.Delete(parts, i, i+1), "&")), value
		}
	}
	return targetText(u.EscapedPath(), u.RawQuery), ""
}

func targetText(path, query string) string {
	if query == "" {
		return path
	}
	return path + "?" + query
}

// location returns the URL at which any peer serves a resource.
func (s *Server) location(res resource, target string) string {
	path, query, _ := strings.Cut(target, "?")
	return targetText(path, join(query, hintParameter+"="+s.config.Secret().sign(res, target, time.Now())))
}
