// Package wire reads and writes the fields of the binary messages and records of peers.
package wire

import (
	"encoding/binary"
	"errors"
)

// ErrMalformed means that a message is truncated or has trailing bytes.
var ErrMalformed = errors.New("malformed message")

// AppendUints appends each value as a uvarint.
func AppendUints(b []byte, values ...uint64) []byte {
	for _, v := range values {
		b = binary.AppendUvarint(b, v)
	}

	return b
}

// AppendBytes appends data after its length.
func AppendBytes[T ~string | ~[]byte](b []byte, data T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(data))), data...)
}

// Reader reads untrusted bytes. After the first failure, all reads return zero.
type Reader struct {
	Rest   []byte
	Failed bool
}

// Uint reads a uvarint.
func (r *Reader) Uint() uint64 {
	v, n := binary.Uvarint(r.Rest)
	if n <= 0 {
		*r = Reader{Failed: true}
		return 0
	}

	r.Rest = r.Rest[n:]

	return v
}

// UpTo reads a number that must not exceed limit.
func (r *Reader) UpTo(limit int) int {
	n := r.Uint()
	if n > uint64(limit) {
		*r = Reader{Failed: true}
		return 0
	}

	return int(n)
}

// Count reads a number of items. Each needs at least one byte, which bounds allocations.
func (r *Reader) Count() int { return r.UpTo(len(r.Rest)) }

// Take reads n bytes, which share the memory of the message.
func (r *Reader) Take(n int) []byte {
	if n > len(r.Rest) {
		*r = Reader{Failed: true}
		return nil
	}

	taken := r.Rest[:n:n]
	r.Rest = r.Rest[n:]

	return taken
}

// Byte reads one byte.
func (r *Reader) Byte() byte {
	if b := r.Take(1); b != nil {
		return b[0]
	}

	return 0
}

// Bytes reads the output of AppendBytes.
func (r *Reader) Bytes() []byte { return r.Take(r.Count()) }

// Text is Bytes for a string.
func (r *Reader) Text() string { return string(r.Bytes()) }

// End returns ErrMalformed unless the reads have taken exactly the whole message.
func (r *Reader) End() error {
	if r.Failed || len(r.Rest) > 0 {
		return ErrMalformed
	}

	return nil
}
