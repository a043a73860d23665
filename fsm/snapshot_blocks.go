package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
)

// A snapshot is a magic number, a version byte and then blocks:
//
//	type      1 byte
//	length    4 bytes, little endian, of the payload
//	payload
//	checksum  4 bytes, little endian: CRC32C of all earlier bytes of the
//	          file, except the other checksums
//
// Because the checksums are cumulative, they also detect a block that is
// missing, duplicated or out of order.
const (
	magic = "srsxsnap"

	blockEntries = 4096    // maximum entries per block
	blockFull    = 1 << 20 // bytes after which a block is closed
	maxBlock     = 1 << 26 // largest block that the reader accepts, in bytes
)

func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) } // cached by package crc32

// blockWriter writes blocks. After the first error it writes nothing.
type blockWriter struct {
	w       io.Writer
	sum     uint32
	written int64
	payload []byte // of the block being filled
	entries int
	err     error
}

func newBlockWriter(w io.Writer) *blockWriter {
	bw := &blockWriter{w: w}
	bw.put(append([]byte(magic), SnapshotVersion))
	return bw
}

// put writes bytes that checksums cover.
func (bw *blockWriter) put(b []byte) {
	bw.sum = crc32.Update(bw.sum, castagnoli(), b)
	bw.raw(b)
}

func (bw *blockWriter) raw(b []byte) {
	if bw.err != nil {
		return
	}
	n, err := bw.w.Write(b)
	bw.written += int64(n)
	bw.err = err
}

// endEntry counts an entry and flushes the block if it is full.
func (bw *blockWriter) endEntry(kind byte) {
	bw.entries++
	if bw.entries == blockEntries || len(bw.payload) >= blockFull {
		bw.flush(kind)
	}
}

// flush writes the current block unless it is empty.
func (bw *blockWriter) flush(kind byte) {
	if len(bw.payload) == 0 {
		return
	}
	bw.put(binary.LittleEndian.AppendUint32([]byte{kind}, uint32(len(bw.payload)))) // at most blockFull plus one entry
	bw.put(bw.payload)
	bw.raw(binary.LittleEndian.AppendUint32(nil, bw.sum))
	bw.payload = bw.payload[:0]
	bw.entries = 0
}

// blockReader reads blocks and verifies their checksums.
type blockReader struct {
	r      io.Reader
	sum    uint32
	buffer bytes.Buffer
}

// open reads magic and version.
func (br *blockReader) open() (version byte, err error) {
	head := make([]byte, len(magic)+1)
	if _, err := io.ReadFull(br.r, head); err != nil {
		return 0, wrapEOF(err)
	}
	if string(head[:len(magic)]) != magic {
		return 0, fmt.Errorf("%w: not a snapshot", ErrCorrupt)
	}
	br.sum = crc32.Update(0, castagnoli(), head)
	return head[len(magic)], nil
}

func (br *blockReader) next() (kind byte, payload string, err error) {
	var head [5]byte
	if _, err := io.ReadFull(br.r, head[:]); err != nil {
		return 0, "", wrapEOF(err)
	}
	length := binary.LittleEndian.Uint32(head[1:])
	if length > maxBlock {
		return 0, "", fmt.Errorf("%w: block of %d bytes", ErrCorrupt, length)
	}
	br.buffer.Reset()
	// Do not trust the length: allocate only as the bytes arrive.
	if _, err := io.CopyN(&br.buffer, br.r, int64(length)); err != nil {
		return 0, "", wrapEOF(err)
	}
	var want [4]byte
	if _, err := io.ReadFull(br.r, want[:]); err != nil {
		return 0, "", wrapEOF(err)
	}
	br.sum = crc32.Update(crc32.Update(br.sum, castagnoli(), head[:]), castagnoli(), br.buffer.Bytes())
	if binary.LittleEndian.Uint32(want[:]) != br.sum {
		return 0, "", fmt.Errorf("%w: checksum does not match", ErrCorrupt)
	}
	return head[0], br.buffer.String(), nil
}

func (br *blockReader) expectEOF() error {
	var b [1]byte
	_, err := io.ReadFull(br.r, b[:])
	switch {
	case err == nil:
		return fmt.Errorf("%w: bytes after the end", ErrCorrupt)
	case errors.Is(err, io.EOF):
		return nil
	default:
		return err
	}
}

// wrapEOF reports a truncated file as ErrCorrupt and passes I/O errors on.
func wrapEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("%w: cut off", ErrCorrupt)
	}
	return err
}
