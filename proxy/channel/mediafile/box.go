package mediafile

import (
	"bytes"
	"errors"
	"io"
	"iter"

	"github.com/abema/go-mp4"
)

// maxTableSize bounds a box that is read into memory, in bytes. It has room for maxFrames entries.
const maxTableSize = 16*maxFrames + 32

// box is a box of an MP4 file (ISO/IEC 14496-12, section 4.2). The zero value is a missing box, which
// has no children.
type box struct {
	file       *io.SectionReader
	kind       string
	start      int64
	body, end  int64 // offsets in the file
	incomplete bool  // it claims to end after its parent
}

// children yields the boxes inside b. The last may be incomplete. Padding ends the list.
func (b box) children() iter.Seq[box] {
	return func(yield func(box) bool) {
		for offset := b.body; offset+mp4.SmallHeaderSize <= b.end; {
			left := b.end - offset
			info, err := mp4.ReadBoxInfo(io.NewSectionReader(b.file, offset, left))
			if err != nil || info.Size < info.HeaderSize {
				return
			}
			child := box{
				file:       b.file,
				kind:       string(info.Type[:]),
				start:      offset,
				body:       offset + int64(info.HeaderSize),
				end:        offset + int64(min(info.Size, uint64(left))),
				incomplete: info.Size > uint64(left),
			}
			if !yield(child) {
				return
			}
			offset = child.end
		}
	}
}

// all yields the children of one type.
func (b box) all(kind string) iter.Seq[box] {
	return func(yield func(box) bool) {
		for child := range b.children() {
			if child.kind == kind && !yield(child) {
				return
			}
		}
	}
}

// find returns the first box at a path of types, or a missing box.
func (b box) find(path ...string) box {
	if len(path) == 0 {
		return b
	}
	for child := range b.all(path[0]) {
		return child.find(path[1:]...)
	}
	return box{}
}

func (b box) exists() bool { return b.file != nil }

// after returns b without the fields before its children, which have so many bytes.
func (b box) after(fields int64) box {
	b.body = min(b.body+fields, b.end)
	return b
}

// peek returns the first bytes of the body. Bytes that are missing are zero.
func (b box) peek(size int64) []byte {
	data := make([]byte, size)
	if b.exists() {
		_, _ = b.file.ReadAt(data[:min(size, b.end-b.body)], b.body) // the callers refuse zeros
	}
	return data
}

// decode reads the children that have the types of the targets into them. A target stays empty if
// there is no such child.
func (b box) decode(targets ...mp4.IBox) error {
	for _, target := range targets {
		kind := target.GetType()
		child := b.find(string(kind[:]))
		if !child.exists() {
			continue
		}
		if err := child.decodeAs(target); err != nil {
			return err
		}
	}
	return nil
}

func (b box) decodeAs(target mp4.IBox) error {
	size := b.end - b.body
	if size > maxTableSize {
		return shorten.because("its %s box has more than %d bytes", b.kind, maxTableSize)
	}
	body := make([]byte, size)
	_, err := b.file.ReadAt(body, b.body)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	_, err = mp4.Unmarshal(bytes.NewReader(body), uint64(size), target, mp4.Context{})
	if err != nil {
		return damaged(b.kind)
	}
	return nil
}

func damaged(kind string) error { return remux.because("its %s box is damaged", kind) }
