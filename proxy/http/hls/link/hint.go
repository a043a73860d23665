// Package link decides what the addresses of HLS files look like.
//
// It says what a path tells (name.go), and which parameters a peer adds (params.go). The main one is the
// hint, which leads any peer to a listed file's stream and origin. A [Rewriter] puts hints into a playlist.
package link

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"path"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/fingerprint"
)

const (
	// hintTTL is the least time for which a hint is fresh: far longer than a playlist window. Expiries move in steps of it.
	hintTTL = 6 * time.Hour
	// hintLifetime is the longest time for which a hint is fresh.
	hintLifetime = 2 * hintTTL
)

// A Hint is a signed query parameter that names the stream of a listed file and the origin that
// wrote it. Any peer can route by it without a table. Peers of all versions share the format:
// key id, origin, expiry, text and MAC, in base64.
type Hint struct {
	Origin fingerprint.Full
	Stream lb.Stream
	Fresh  bool // it has not expired
	Short  bool // see short.go
	// Located means that no playlist has made it: a search has found the file at that origin.
	Located bool
	// Strict is set where viewers need permission. The hint then opens only the files of [IsOwnFile]
	// without a proof.
	Strict bool
	// Public means that the stream was open to all viewers when the hint was made, so the hint shows no
	// admission.
	Public bool
	// OfFolder is set by verify for a hint that is not sealed for one file.
	OfFolder bool

	// Show is that of a segment, or the one to which the viewer of a playlist was admitted. Only sealed hints have it.
	Show show.ID

	// Only in sealed hints.
	Run   string // at an edge: changes when the stream restarts and reuses its file names
	Query string // of the URI, as the origin wrote it. Without a cache, it has only the link of an upstream peer.
}

const (
	macSize    = 16        // bytes
	hintHead   = 1 + 8 + 4 // bytes of key id, origin and expiry
	strictMark = 1         // in the last byte of the expiry, which is a multiple of 32 otherwise
	publicMark = 2         // in the same byte

	showSeparator = "@" // follows the show
)

// Opens reports whether a proxy's hint needs no proof for a file of its folder.
func (h Hint) Opens(file string) bool {
	if IsOwnFile(h.Stream, file) {
		return true
	}
	return !h.Strict && IsNamedAfter(h.Stream, file)
}

// sign makes a hint that is valid for all files of one directory.
func (k Key) sign(h Hint, dir string, now time.Time) string {
	head := h.head(k.id(), now)
	text := []byte(h.Stream.String())
	return encodeHint(head, text, k.mac(head, text, dir))
}

// Seal makes a hint that is valid for one file. It is encrypted, because an edge's query may
// hold the first viewer's token. The MAC is the IV, so the result is the same each time.
func (k Key) Seal(h Hint, file string, now time.Time) string {
	head := h.head(^k.id(), now)
	if h.Show != "" {
		h.Run = string(h.Show) + showSeparator + h.Run
	}

	text := []byte(strings.Join([]string{h.Stream.String(), h.Run, h.Query}, Separator))
	mac := k.mac(head, text, file)
	k.crypt(text, mac)
	return encodeHint(head, text, mac)
}

// Prove signs that the stream of a hint has the series of a file.
func (k Key) Prove(encoded, file string) string {
	return base64.RawURLEncoding.EncodeToString(k.mac([]byte("listed"), []byte(encoded), SeriesOf(file).Scope()))
}

// Sign makes a proxy's hint for a file. Only a public hint is for the whole directory. If the hint alone does not
// open the file, a proof follows in a second parameter of the same name.
func (k Key) Sign(h Hint, file string, now time.Time) string {
	var encoded string
	if h.isForFolder() {
		encoded = k.sign(h, path.Dir(file), now)
	} else {
		encoded = k.Seal(h, file, now)
	}

	if h.Opens(file) {
		return encoded
	}

	return encoded + "&" + HintParam + "=" + k.Prove(encoded, file)
}

// isForFolder reports whether a proxy's hint can be the same for all files of a folder.
func (h Hint) isForFolder() bool { return h.Public && h.Query == "" }

// IsForOneFile reports whether a playlist has listed the very file that the hint is for, within its lifetime.
func (h Hint) IsForOneFile() bool { return h.Fresh && !h.OfFolder && !h.Short }

func (h Hint) head(id byte, now time.Time) []byte {
	// The expiry moves in steps, so a file keeps its URI across reloads (RFC 8216 section 6.2.1).
	// Players then fetch it once, and caches can store it.
	expiry := now.Truncate(hintTTL).Add(hintLifetime)
	head := binary.BigEndian.AppendUint32(append([]byte{id}, h.Origin[:]...), uint32(expiry.Unix())) // the expiry fits until 2106

	if h.Strict {
		head[hintHead-1] |= strictMark
	}
	if h.Public {
		head[hintHead-1] |= publicMark
	}
	return head
}

func encodeHint(head, text, mac []byte) string {
	return base64.RawURLEncoding.EncodeToString(slices.Concat(head, text, mac))
}

func (k Key) mac(head, text []byte, scope string) []byte {
	message := binary.BigEndian.AppendUint32(make([]byte, 0, 256), uint32(len(head)+len(text)))

	mac := hmac.New(sha256.New, k[:])
	_, _ = mac.Write(append(append(append(message, head...), text...), scope...))

	return mac.Sum(message[:0])[:macSize]
}

// crypt encrypts or decrypts a text in place.
func (k Key) crypt(text, iv []byte) {
	key := sha256.Sum256(append([]byte("seal"), k[:]...))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err) // 32 bytes are a valid key size
	}
	cipher.NewCTR(block, iv).XORKeyStream(text, text)
}

// Verify decodes the hint of a file. It ignores one that is forged, for another path or of another
// key. An expired hint still names its stream: a player may poll one variant for days.
func (k Key) Verify(encoded, file string, now time.Time) (h Hint, ok bool) {
	const maxHint = 4096
	if len(encoded) > maxHint || strings.ContainsAny(encoded, "\r\n") { // base64 would skip these
		return Hint{}, false
	}

	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(b) < hintHead+macSize {
		return Hint{}, false
	}

	head := b[:hintHead]
	text := b[hintHead : len(b)-macSize]
	mac := b[len(b)-macSize:]
	scope := file
	id := k.id()
	switch b[0] {
	case id:
		if head[hintHead-1]&publicMark == 0 { // a guarded link opens only one file
			return Hint{}, false
		}

		scope = path.Dir(file)
		h.OfFolder = true
	case ^id:
		k.crypt(text, mac)
	default:
		return Hint{}, false
	}

	if !hmac.Equal(mac, k.mac(head, text, scope)) {
		return Hint{}, false
	}

	name, rest, _ := strings.Cut(string(text), Separator)
	h.Stream, err = lb.ParseStream(name)
	if err != nil {
		return Hint{}, false
	}

	h.Run, h.Query, _ = strings.Cut(rest, Separator)
	if id, run, hasShow := strings.Cut(h.Run, showSeparator); hasShow {
		h.Show = show.ID(id)
		h.Run = run
	}

	h.Origin = fingerprint.Full(b[1:9])
	h.Fresh = now.Unix() <= int64(binary.BigEndian.Uint32(b[9:]))
	h.Strict = head[hintHead-1]&strictMark != 0
	h.Public = head[hintHead-1]&publicMark != 0
	return h, true
}
