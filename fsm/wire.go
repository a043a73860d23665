package fsm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Errors from decoding a batch or a snapshot.
var (
	// ErrVersion means that a newer srsx wrote the data.
	ErrVersion = errors.New("written by a newer version")
	// ErrCorrupt means that the data is damaged.
	ErrCorrupt = errors.New("corrupt")
)

// maxMillis bounds the magnitude of encoded times, in Unix milliseconds.
const maxMillis = 1<<47 - 1

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendTexts(b []byte, texts []string) []byte {
	b = binary.AppendUvarint(b, uint64(len(texts)))
	for _, t := range texts {
		b = appendText(b, t)
	}
	return b
}

// timeOf converts Unix milliseconds to a time, and 0 to the zero time.
func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// millisOf is the inverse of timeOf.
func millisOf(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func appendTime(b []byte, t time.Time) []byte {
	return binary.AppendVarint(b, min(max(millisOf(t), -maxMillis), maxMillis))
}

func boolByte(b bool) byte { //nolint:revive // a value to encode
	if b {
		return 1
	}
	return 0
}

func appendStream(b []byte, s Stream) []byte {
	return appendText(appendText(appendText(b, s.VHost), s.App), s.Name)
}

func appendIncarnation(b []byte, i Incarnation) []byte {
	return appendText(appendText(appendText(b, i.Server), i.Service), i.PID)
}

func appendHolder(b []byte, h Holder) []byte {
	return binary.AppendUvarint(appendText(b, h.Peer), h.Epoch)
}

// reader decodes values from the front of text and accepts only their canonical encoding. After the
// first error all values are zero. Decoded strings share the memory of text.
type reader struct {
	text string
	err  error
}

func (r *reader) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s, %d bytes before the end", ErrCorrupt, what, len(r.text))
	}
	r.text = ""
}

func (r *reader) octet() byte {
	if r.text == "" {
		r.fail("cut off")
		return 0
	}
	c := r.text[0]
	r.text = r.text[1:]
	return c
}

// uvarint is like binary.Uvarint but rejects zero padding.
func (r *reader) uvarint() uint64 {
	var v uint64
	for i := range min(len(r.text), binary.MaxVarintLen64) {
		c := r.text[i]
		overflows := i == binary.MaxVarintLen64-1 && c > 1
		padded := i > 0 && c == 0
		if overflows || padded {
			break
		}
		v |= uint64(c&0x7f) << (7 * i)
		if c < 0x80 {
			r.text = r.text[i+1:]
			return v
		}
	}
	r.fail("not a number")
	return 0
}

func (r *reader) varint() int64 {
	u := r.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// below reads a number that has to be less than limit.
func (r *reader) below(limit uint64, what string) uint64 {
	v := r.uvarint()
	if r.err == nil && v >= limit {
		r.fail(fmt.Sprintf("%s is %d of %d", what, v, limit))
		return 0
	}
	return v
}

// count reads a number of items. Each needs at least one byte, which bounds allocations.
func (r *reader) count(what string) int { return int(r.below(uint64(len(r.text))+1, what)) }

func (r *reader) uint32() uint32 { return uint32(r.below(1<<32, "number")) }

func (r *reader) string() string { return r.take(r.uvarint()) }

func (r *reader) take(n uint64) string {
	if n > uint64(len(r.text)) {
		r.fail("cut off")
		return ""
	}
	s := r.text[:n]
	r.text = r.text[n:]
	return s
}

// stringCopy reads a long-lived string, which must not pin the whole input.
func (r *reader) stringCopy() string { return strings.Clone(r.string()) }

func (r *reader) stringCopies() []string {
	n := r.count("list")
	if n == 0 {
		return nil
	}
	list := make([]string, n)
	for i := range list {
		list[i] = r.stringCopy()
	}
	return list
}

// millis reads a time in unix ms.
func (r *reader) millis() int64 {
	ms := r.varint()
	if ms < -maxMillis || ms > maxMillis {
		r.fail("time out of range")
		return 0
	}
	return ms
}

func (r *reader) time() time.Time { return timeOf(r.millis()) }

func (r *reader) bool() bool {
	b := r.octet()
	if b > 1 {
		r.fail("unknown flag")
	}
	return b == 1
}

func (r *reader) path() Stream { return Stream{VHost: r.string(), App: r.string()} }

func (r *reader) stream() Stream {
	return Stream{VHost: r.string(), App: r.string(), Name: r.string()}
}

func (r *reader) incarnation() Incarnation {
	return Incarnation{Server: r.string(), Service: r.string(), PID: r.string()}
}

func (r *reader) holder() Holder { return Holder{Peer: r.string(), Epoch: r.uvarint()} }

// end returns the first error. Trailing bytes are an error.
func (r *reader) end() error {
	if r.err == nil && r.text != "" {
		r.fail("trailing bytes")
	}
	return r.err
}
