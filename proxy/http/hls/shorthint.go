package hls

import (
	"bytes"
	"cmp"
	"crypto/hmac"
	"encoding/base64"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

// A short hint takes the place of a hint in a long playlist. It is valid for one series of segments
// that are named after their stream, so the path supplies the stream's name. Earlier releases ignore
// it and find the stream by that name. A guarded stream has none.
//
// Its bytes: the period of hintTTL, the length of /app/name, the origin, the MAC, and then the
// encrypted run, query and vhost, if there are any.
const (
	shortHead = 2 + len(fingerprint.Short{})
	shortMAC  = 8 // each guess takes a request
	shortRun  = 4 // the last characters of a run, which change fastest

	// longPlaylist is a number of segments. Those with a lower sequence number keep their full hint,
	// so that no URI changes when a playlist becomes long (RFC 8216 section 6.2.1).
	longPlaylist = 1000
	segmentTag   = "#EXTINF:"
)

func isLong(text []byte) bool {
	return len(text) > longPlaylist*len(segmentTag) && bytes.Count(text, []byte(segmentTag)) > longPlaylist
}

func periodOf(now time.Time) int64 { return now.Unix() / int64(hintTTL/time.Second) }

// shorten returns the short hint of a file, or "" if it can have none.
func (k HintKey) shorten(h hint, file string, now time.Time) string {
	size := len(h.stream.App) + len(h.stream.Name) + len("//")
	if size > math.MaxUint8 || size >= len(seriesOf(file).stem) || !isNamedAfter(h.stream, file) {
		return ""
	}
	if h.stream.VHost == lb.DefaultVHost {
		h.stream.VHost = ""
	}
	fields := []string{h.run[max(len(h.run)-shortRun, 0):], without(h.query, paramContext+"="), h.stream.VHost}
	text := []byte(strings.TrimRight(strings.Join(fields, separator), separator))
	period := periodOf(now)
	origin := h.origin.Short()
	head := append([]byte{byte(period), byte(size)}, origin[:]...)
	head = append(head, k.shortMAC(head, text, file, period)...)
	k.crypt(text, shortIV(head))
	return encodeHint(head, text, nil)
}

func (k HintKey) shortMAC(head, text []byte, file string, period int64) []byte {
	return k.mac(head, text, "short"+strconv.FormatInt(period, 10)+seriesOf(file).scope())[:shortMAC]
}

func shortIV(hint []byte) []byte { return slices.Concat(hint[:shortHead+shortMAC], []byte{0}) }

// verifyShort is verify for a short hint. It sets only the start of the origin's fingerprint.
func (k HintKey) verifyShort(encoded, file string, now time.Time) (h hint, ok bool) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(b) < shortHead+shortMAC {
		return hint{}, false
	}
	head := b[:shortHead]
	mac := b[shortHead:][:shortMAC]
	text := b[shortHead+shortMAC:]
	age := int64(int8(byte(periodOf(now)) - head[0])) // negative if the signer's clock is ahead
	k.crypt(text, shortIV(b))
	if !hmac.Equal(mac, k.shortMAC(head, text, file, periodOf(now)-age)) {
		return hint{}, false
	}
	fields := append(strings.Split(string(text), separator), "", "")
	app, name := path.Split(file[:head[1]])
	h = hint{short: true, public: true, fresh: age <= 1, run: fields[0], query: fields[1]}
	h.stream = lb.Stream{VHost: cmp.Or(fields[2], lb.DefaultVHost), App: strings.Trim(app, "/"), Name: name}
	copy(h.origin[:], head[2:])
	return h, true
}

// readHint verifies the request's hint, in either form.
func (r *request) readHint() (hint, bool) {
	encoded := r.params.Get(paramHint)
	if encoded == "" {
		return hint{}, false
	}
	now := time.Now()
	h, ok := r.key.verify(encoded, r.URL.Path, now)
	if ok {
		return h, true
	}
	h, ok = r.key.verifyShort(encoded, r.URL.Path, now)
	if !ok {
		return hint{}, false
	}
	if origin, found := r.server.origins.FindShort(h.origin.Short(), r.server.config.Finder, now); found {
		h.origin = fingerprintOf(origin)
	}
	return h, true
}
