package link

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
// that are named after their stream, so the path supplies the stream's name. A guarded stream has none.
//
// Its bytes: the period of hintTTL, the length of /app/name, the origin, the MAC, and then the
// encrypted run, query and vhost, if there are any.
const (
	shortHead = 2 + len(fingerprint.Short{})
	shortMAC  = 8 // each guess takes a request
	shortRun  = 4 // the last characters of a run, which change fastest

)

// periodOf numbers the periods within which a file gets the same hint.
func periodOf(now time.Time) int64 { return now.Unix() / int64(hintTTL/time.Second) }

// Shorten returns the short hint of a file, or "" if it can have none.
func (k Key) Shorten(h Hint, file string, now time.Time) string {
	size := len(h.Stream.App) + len(h.Stream.Name) + len("//")
	if size > math.MaxUint8 || size >= len(SeriesOf(file).Stem) || !IsNamedAfter(h.Stream, file) {
		return ""
	}
	if h.Stream.VHost == lb.DefaultVHost {
		h.Stream.VHost = ""
	}

	h.Run, _, _ = strings.Cut(h.Run, sequenceMark) // one short hint is for the whole series
	fields := []string{h.Run[max(len(h.Run)-shortRun, 0):], WithoutParams(h.Query, ContextParam+"="), h.Stream.VHost}
	text := []byte(strings.TrimRight(strings.Join(fields, Separator), Separator))
	period := periodOf(now)
	origin := h.Origin.Short()
	head := append([]byte{byte(period), byte(size)}, origin[:]...)
	head = append(head, k.shortMAC(head, text, file, period)...)
	k.crypt(text, shortIV(head))
	return encodeHint(head, text, nil)
}

func (k Key) shortMAC(head, text []byte, file string, period int64) []byte {
	return k.mac(head, text, "short"+strconv.FormatInt(period, 10)+SeriesOf(file).Scope())[:shortMAC]
}

func shortIV(hint []byte) []byte { return slices.Concat(hint[:shortHead+shortMAC], []byte{0}) }

// VerifyShort is verify for a short hint. It sets only the start of the origin's fingerprint.
func (k Key) VerifyShort(encoded, file string, now time.Time) (h Hint, ok bool) {
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(b) < shortHead+shortMAC {
		return Hint{}, false
	}

	head := b[:shortHead]
	mac := b[shortHead:][:shortMAC]
	text := b[shortHead+shortMAC:]
	age := int64(int8(byte(periodOf(now)) - head[0])) // negative if the signer's clock is ahead
	k.crypt(text, shortIV(b))
	if !hmac.Equal(mac, k.shortMAC(head, text, file, periodOf(now)-age)) {
		return Hint{}, false
	}

	fields := append(strings.Split(string(text), Separator), "", "")
	app, name := path.Split(file[:head[1]])
	h = Hint{Short: true, Public: true, Fresh: age <= 1, Run: fields[0], Query: fields[1]}
	h.Stream = lb.Stream{VHost: cmp.Or(fields[2], lb.DefaultVHost), App: strings.Trim(app, "/"), Name: name}
	copy(h.Origin[:], head[2:])
	return h, true
}

const (
	// longPlaylist is a number of segments. Those with a lower sequence number keep their full hint,
	// so that no URI changes when a playlist becomes long (RFC 8216 section 6.2.1).
	longPlaylist = 1000
	segmentTag   = "#EXTINF:"
)

// IsLong reports whether a playlist has so many segments that the later ones get short hints.
func IsLong(text []byte) bool {
	return len(text) > longPlaylist*len(segmentTag) && bytes.Count(text, []byte(segmentTag)) > longPlaylist
}

// Expect tells from its start whether a playlist of size bytes is long, if it is not in memory.
func (r *Rewriter) Expect(start []byte, size int64) {
	r.long = int64(bytes.Count(start, []byte(segmentTag)))*size > longPlaylist*int64(len(start))
}
