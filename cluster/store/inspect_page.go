package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

// header of a page; see the layout in inspect.go.
type header struct {
	id       uint64
	flags    uint16
	count    uint16
	overflow uint32
}

func headerOf(page []byte) header {
	return header{
		id:       binary.NativeEndian.Uint64(page),
		flags:    binary.NativeEndian.Uint16(page[8:]),
		count:    binary.NativeEndian.Uint16(page[10:]),
		overflow: binary.NativeEndian.Uint32(page[12:]),
	}
}

// element is one element of a page. Its slices point into the page.
type element struct {
	key, value []byte
	flags      uint32 // in a leaf page
	child      uint64 // in a branch page
}

// elements parses a leaf or branch page and returns the bytes that it uses. bbolt packs keys and
// values without gaps, so a corrupt count, position or size does not fit its neighbours.
func (h header) elements(page []byte, within span) (all []element, used uint64, err error) {
	used = pageHeader + uint64(h.count)*elementSize
	emptyBranch := h.flags == branchPage && h.count == 0
	if used > uint64(len(page)) || emptyBranch {
		return nil, 0, fmt.Errorf("invalid count of %d elements", h.count)
	}
	all = make([]element, h.count)
	for i := range all {
		at := uint64(pageHeader + i*elementSize)
		e := &all[i]
		field := func(n uint64) uint64 { return uint64(binary.NativeEndian.Uint32(page[at+4*n:])) }
		var pos, keySize, valueSize uint64
		if h.flags == leafPage {
			e.flags = uint32(field(0))
			pos = field(1)
			keySize = field(2)
			valueSize = field(3)
		} else {
			pos = field(0)
			keySize = field(1)
			e.child = binary.NativeEndian.Uint64(page[at+8:])
		}
		if at+pos != used {
			return nil, 0, fmt.Errorf("a key begins at %d instead of %d", at+pos, used)
		}
		if keySize == 0 || used+keySize+valueSize > uint64(len(page)) {
			return nil, 0, fmt.Errorf("a key of %d bytes with a value of %d", keySize, valueSize)
		}
		e.key = page[used:][:keySize]
		e.value = page[used+keySize:][:valueSize]
		unsorted := i > 0 && bytes.Compare(e.key, all[i-1].key) <= 0
		if !within.contains(e.key) || unsorted {
			return nil, 0, fmt.Errorf("key %x is out of order", e.key)
		}
		used += keySize + valueSize
	}
	return all, used, nil
}
