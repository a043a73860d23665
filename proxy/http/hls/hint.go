package hls

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

// A hint is a signed query parameter that names the stream of a listed file and the origin that
// wrote it. Any peer can route by it without a table. Peers of all versions share the format:
// key id, origin, expiry, text and MAC, in base64.
type hint struct {
	origin fingerprint.Full
	stream lb.Stream
	fresh  bool // it has not expired
	short  bool // see shorthint.go
	// located means that no playlist has made it: a search has found the file at that origin.
	located bool
	// strict is set where viewers need permission. The hint then opens only the files of [isOwnFile]
	// without a proof. Earlier releases add none for the other files of [isNamedAfter].
	strict bool
	// public means that the stream was open to all viewers when the hint was made, so the hint shows no
	// admission. Earlier releases do not mark it; see [request.predatesRevocation].
	public bool
	// ofFolder is set by verify for a hint that is not sealed for one file.
	ofFolder bool

	// Only in the sealed hints of an edge.
	run   string // changes when the stream restarts and reuses its file names
	query string // of the URI, as the origin wrote it
}

const (
	hintTTL    = 6 * time.Hour // at least; far longer than a playlist window
	macSize    = 16            // bytes
	hintHead   = 1 + 8 + 4     // bytes of key id, origin and expiry
	strictMark = 1             // in the last byte of the expiry, which is a multiple of 32 otherwise
	publicMark = 2             // in the same byte
	separator  = "\n"          // occurs in no stream name, run or query
)

// opens reports whether a proxy's hint needs no proof for a file of its folder.
func (h hint) opens(file string) bool {
	if isOwnFile(h.stream, file) {
		return true
	}
	return !h.strict && isNamedAfter(h.stream, file)
}

// HintKey signs hints. All peers of a cluster share it.
type HintKey [32]byte

func (k HintKey) id() byte { return sha256.Sum256(k[:])[0] }

// LoadHintKey reads the key from a file, or creates it. Hints must stay valid across a restart.
func LoadHintKey(file string) (HintKey, error) {
	var key HintKey
	b, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return makeHintKey(file)
	case err != nil:
		return key, fmt.Errorf("read key of routing hints: %w", err)
	case len(b) != len(key):
		const format = "key of routing hints in %s is %d bytes long, want %d; remove it to create a new one"
		return key, fmt.Errorf(format, file, len(b), len(key))
	}
	copy(key[:], b)
	return key, nil
}

func makeHintKey(file string) (HintKey, error) {
	var key HintKey
	_, _ = rand.Read(key[:]) // never fails
	tmp, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".tmp-*")
	if err != nil {
		return key, fmt.Errorf("save key of routing hints: %w", err)
	}
	defer os.Remove(tmp.Name()) //nolint:errcheck // gone already after the rename
	_, err = tmp.Write(key[:])
	err = errors.Join(err, tmp.Sync(), tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), file)
	}
	if err != nil {
		return key, fmt.Errorf("save key of routing hints: %w", err)
	}
	return key, nil
}

// sign makes a hint that is valid for all files of one directory.
func (k HintKey) sign(h hint, dir string, now time.Time) string {
	head := h.head(k.id(), now)
	text := []byte(h.stream.String())
	return encodeHint(head, text, k.mac(head, text, dir))
}

// seal makes a hint that is valid for one file. It is encrypted, because an edge's query may
// hold the first viewer's token. The MAC is the IV, so the result is the same each time.
func (k HintKey) seal(h hint, file string, now time.Time) string {
	head := h.head(^k.id(), now)
	text := []byte(strings.Join([]string{h.stream.String(), h.run, h.query}, separator))
	mac := k.mac(head, text, file)
	k.crypt(text, mac)
	return encodeHint(head, text, mac)
}

// prove signs that the stream of a hint has the series of a file.
func (k HintKey) prove(encoded, file string) string {
	return base64.RawURLEncoding.EncodeToString(k.mac([]byte("listed"), []byte(encoded), seriesOf(file).scope()))
}

// signer returns a function that makes a proxy's hint for a file. Only a public hint is for the whole
// directory. If the hint alone does not open the file, a proof follows in a second parameter of the same name.
func (k HintKey) signer(h hint) func(file string) string {
	var lastDir, encoded string
	return func(file string) string {
		switch dir := path.Dir(file); {
		case !h.public:
			encoded = k.seal(h, file, time.Now())
		case dir != lastDir:
			lastDir = dir
			encoded = k.sign(h, dir, time.Now())
		}

		if h.opens(file) {
			return encoded
		}
		return encoded + "&" + paramHint + "=" + k.prove(encoded, file)
	}
}

func (h hint) head(id byte, now time.Time) []byte {
	// The expiry moves in steps, so a file keeps its URI across reloads (RFC 8216 section 6.2.1).
	// Players then fetch it once, and caches can store it.
	expiry := now.Truncate(hintTTL).Add(2 * hintTTL)
	head := binary.BigEndian.AppendUint32(append([]byte{id}, h.origin[:]...), uint32(expiry.Unix())) // the expiry fits until 2106

	if h.strict {
		head[hintHead-1] |= strictMark
	}
	if h.public {
		head[hintHead-1] |= publicMark
	}
	return head
}

func encodeHint(head, text, mac []byte) string {
	return base64.RawURLEncoding.EncodeToString(slices.Concat(head, text, mac))
}

func (k HintKey) mac(head, text []byte, scope string) []byte {
	mac := hmac.New(sha256.New, k[:])
	var length [4]byte
	binary.BigEndian.PutUint32(length[:], uint32(len(head)+len(text)))
	_, _ = mac.Write(length[:])
	_, _ = mac.Write(head)
	_, _ = mac.Write(text)
	_, _ = mac.Write([]byte(scope))
	return mac.Sum(nil)[:macSize]
}

// crypt encrypts or decrypts a text in place.
func (k HintKey) crypt(text, iv []byte) {
	key := sha256.Sum256(append([]byte("seal"), k[:]...))
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic(err) // 32 bytes are a valid key size
	}
	cipher.NewCTR(block, iv).XORKeyStream(text, text)
}

// verify decodes the hint of a file. It ignores one that is forged, for another path or of another
// key. An expired hint still names its stream: a player may poll one variant for days.
func (k HintKey) verify(encoded, file string, now time.Time) (h hint, ok bool) {
	const maxHint = 4096
	if len(encoded) > maxHint || strings.ContainsAny(encoded, "\r\n") { // base64 would skip these
		return hint{}, false
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(encoded)
	if err != nil || len(b) < hintHead+macSize {
		return hint{}, false
	}
	head := b[:hintHead]
	text := b[hintHead : len(b)-macSize]
	mac := b[len(b)-macSize:]
	scope := file
	id := k.id()
	switch b[0] {
	case id:
		scope = path.Dir(file)
		h.ofFolder = true
	case ^id:
		k.crypt(text, mac)
	default:
		return hint{}, false
	}
	if !hmac.Equal(mac, k.mac(head, text, scope)) {
		return hint{}, false
	}
	name, rest, _ := strings.Cut(string(text), separator)
	h.stream, err = lb.ParseStream(name)
	if err != nil {
		return hint{}, false
	}
	h.run, h.query, _ = strings.Cut(rest, separator)
	h.origin = fingerprint.Full(b[1:9])
	h.fresh = now.Unix() <= int64(binary.BigEndian.Uint32(b[9:]))
	h.strict = head[hintHead-1]&strictMark != 0
	h.public = head[hintHead-1]&publicMark != 0
	return h, true
}
