package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"slices"
)

// Layout of a bbolt file, format version 2, in the byte order of the machine.
//
//	page     id 8 | flags 2 | count 2 | overflow 4 | elements | keys and values
//	branch   pos 4 | ksize 4 | page 8                  one element for each child
//	leaf     flags 4 | pos 4 | ksize 4 | vsize 4       one for each key
//	bucket   root page 8 | sequence 8 | root page itself, where the first is 0
//	freelist numbers of pages, 8 each
//	meta     magic 4 | version 4 | page size 4 | flags 4 | root bucket 16 |
//	         free list 8 | pages in use 8 | transaction 8 | FNV-1a of these 8
//
// Pages 0 and 1 are meta pages, written in turns: the one with the higher
// transaction counts.
const (
	pageHeader   = 16
	elementSize  = 16
	bucketHeader = 16
	metaSize     = 56 // without the page header and the checksum

	boltMagic   = 0xED0CDAED
	boltVersion = 2
	noFreelist  = ^uint64(0)

	branchPage   = 0x01
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10

	bucketFlag = 0x01 // flag of a leaf element whose value is a bucket
)

// inspector reads a bbolt file without mapping it.
type inspector struct {
	file     io.ReaderAt
	size     uint64
	pageSize uint64
	pages    uint64 // high-water mark of allocated pages
	freelist uint64 // page of the list of free pages, or noFreelist
	seen     map[uint64]bool
}

// inspect validates the structure of a log file before bbolt maps it. bbolt trusts the file: a
// truncated one causes SIGBUS, and a corrupt page panics in a goroutine that we cannot recover.
func inspect(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("open raft log: %w", err)
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("open raft log: %w", err)
	}
	if err := newInspector(file, info.Size()).run(); err != nil {
		return damaged(path, err)
	}
	return nil
}

func newInspector(file io.ReaderAt, size int64) *inspector {
	return &inspector{file: file, size: uint64(size), seen: make(map[uint64]bool)}
}

func (f *inspector) run() error {
	root, err := f.metas()
	if err != nil {
		return err
	}
	buckets := make(map[string]element)
	err = f.tree(root, span{}, func(e element) error {
		if e.flags != bucketFlag {
			return fmt.Errorf("top-level key %q is not a bucket", e.key)
		}
		buckets[string(e.key)] = e
		return nil
	})
	if err != nil {
		return err
	}
	if len(buckets) != 2 {
		return fmt.Errorf("it has %d buckets, not 2", len(buckets))
	}
	for _, name := range []string{"logs", "conf"} {
		err := f.bucket(buckets[name].value, func(e element) error {
			badIndex := name == "logs" && len(e.key) != 8
			if e.flags != 0 || badIndex {
				return fmt.Errorf("invalid element %q", e.key)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("bucket %q: %w", name, err)
		}
	}
	return f.checkFreelist()
}

// checkFreelist validates the free list. We write none, but `bbolt compact` does.
func (f *inspector) checkFreelist() error {
	if f.freelist == noFreelist {
		return nil
	}
	page, h, err := f.page(f.freelist, freelistPage)
	if err != nil {
		return fmt.Errorf("free list: %w", err)
	}
	list := page[pageHeader:]
	count := uint64(h.count)
	if h.count == 0xFFFF { // the first element holds the real count
		count = binary.NativeEndian.Uint64(list)
		list = list[8:]
	}
	if count > uint64(len(list))/8 {
		return fmt.Errorf("free list: %d in %d bytes", count, len(list))
	}
	for range count {
		id := binary.NativeEndian.Uint64(list)
		if id < 2 || id >= f.pages || f.seen[id] {
			return fmt.Errorf("free list: page %d is not free", id)
		}
		f.seen[id] = true
		list = list[8:]
	}
	return nil
}

// metas validates both meta pages and returns the page of the root bucket.
//
// bbolt falls back to the other page when one is corrupt, which may silently lose a vote. A torn
// write cannot be the cause, because the 64 bytes lie in one sector.
func (f *inspector) metas() (root uint64, err error) {
	first, err := f.meta(0, 0)
	if err != nil {
		return 0, err
	}
	f.pageSize = uint64(binary.NativeEndian.Uint32(first[8:]))
	if f.pageSize < 1024 || f.pageSize > 1<<16 {
		return 0, fmt.Errorf("meta page 0: pages of %d bytes", f.pageSize)
	}
	second, err := f.meta(1, f.pageSize)
	if err != nil {
		return 0, err
	}
	const root0, list0, pages0, transaction0 = 16, 32, 40, 48
	newest := first
	if binary.NativeEndian.Uint64(second[transaction0:]) > binary.NativeEndian.Uint64(first[transaction0:]) {
		newest = second
	}
	f.freelist = binary.NativeEndian.Uint64(newest[list0:])
	f.pages = binary.NativeEndian.Uint64(newest[pages0:])
	if f.pages < 4 || f.pages > f.size/f.pageSize {
		return 0, fmt.Errorf("it has %d bytes, but %d pages of %d in use", f.size, f.pages, f.pageSize)
	}
	return binary.NativeEndian.Uint64(newest[root0:]), nil
}

func (f *inspector) meta(number, offset uint64) ([]byte, error) {
	page := make([]byte, pageHeader+metaSize+8)
	if _, err := f.file.ReadAt(page, int64(offset)); err != nil {
		return nil, fmt.Errorf("meta page %d: %w", number, err)
	}
	meta := page[pageHeader:][:metaSize]
	sum := fnv.New64a()
	_, _ = sum.Write(meta)
	switch {
	case binary.NativeEndian.Uint64(page) != number || binary.NativeEndian.Uint16(page[8:]) != metaPage:
		return nil, fmt.Errorf("meta page %d: invalid header", number)
	case binary.NativeEndian.Uint32(meta) != boltMagic || binary.NativeEndian.Uint32(meta[4:]) != boltVersion:
		return nil, fmt.Errorf("meta page %d: wrong magic number or version", number)
	case binary.NativeEndian.Uint64(page[pageHeader+metaSize:]) != sum.Sum64():
		return nil, fmt.Errorf("meta page %d: checksum mismatch", number)
	}
	return meta, nil
}

// span is the half-open key range of a page. A nil bound is unlimited.
type span struct{ from, below []byte }

func (s span) contains(key []byte) bool {
	beforeEnd := s.below == nil || bytes.Compare(key, s.below) < 0
	return bytes.Compare(key, s.from) >= 0 && beforeEnd
}

// bucket inspects the tree behind the value of a bucket.
func (f *inspector) bucket(value []byte, visit func(element) error) error {
	if len(value) < bucketHeader {
		return errors.New("truncated header")
	}
	root := binary.NativeEndian.Uint64(value)
	sequence := binary.NativeEndian.Uint64(value[8:])
	switch {
	case sequence != 0:
		return fmt.Errorf("unexpected sequence %d", sequence)
	case root != 0 && len(value) != bucketHeader:
		return fmt.Errorf("header of %d bytes", len(value))
	case root != 0:
		return f.tree(root, span{}, visit)
	}
	page := value[bucketHeader:]
	if len(page) < pageHeader {
		return errors.New("truncated inline page")
	}
	h := headerOf(page)
	if h.id != 0 || h.flags != leafPage || h.overflow != 0 {
		return errors.New("inline page is not a leaf")
	}
	elements, used, err := h.elements(page, span{})
	if err == nil && used != uint64(len(page)) {
		err = fmt.Errorf("inline page has %d bytes, %d of them used", len(page), used)
	}
	for _, e := range elements {
		err = cmp.Or(err, visit(e))
	}
	return err
}

// tree validates a subtree and visits its leaf elements in key order.
func (f *inspector) tree(id uint64, within span, visit func(element) error) error {
	page, h, err := f.page(id, leafPage, branchPage)
	if err != nil {
		return err
	}
	elements, used, err := h.elements(page, within)
	if err == nil && (used+f.pageSize-1)/f.pageSize != 1+uint64(h.overflow) {
		err = fmt.Errorf("%d bytes used with %d overflow pages", used, h.overflow)
	}
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	for i, e := range elements {
		switch {
		case h.flags == leafPage:
			err = visit(e)
		case i+1 < len(elements):
			err = f.tree(e.child, span{e.key, elements[i+1].key}, visit)
		default:
			err = f.tree(e.child, span{e.key, within.below}, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// page reads a page, with its overflow pages, and checks that it is one of kinds.
func (f *inspector) page(id uint64, kinds ...uint16) ([]byte, header, error) {
	if id < 2 || id >= f.pages {
		return nil, header{}, fmt.Errorf("page %d is not among the %d in use", id, f.pages)
	}
	head := make([]byte, pageHeader)
	if _, err := f.file.ReadAt(head, int64(id*f.pageSize)); err != nil {
		return nil, header{}, fmt.Errorf("page %d: %w", id, err)
	}
	h := headerOf(head)
	run := 1 + uint64(h.overflow)
	if h.id != id || !slices.Contains(kinds, h.flags) || run > f.pages-id {
		return nil, header{}, fmt.Errorf("page %d: invalid header: id %d, flags %#x, overflow %d", id, h.id, h.flags, h.overflow)
	}
	for i := id; i < id+run; i++ {
		if f.seen[i] {
			return nil, header{}, fmt.Errorf("page %d is referenced twice", i)
		}
		f.seen[i] = true
	}
	page := make([]byte, run*f.pageSize)
	if _, err := f.file.ReadAt(page, int64(id*f.pageSize)); err != nil {
		return nil, header{}, fmt.Errorf("page %d: %w", id, err)
	}
	return page, h, nil
}
