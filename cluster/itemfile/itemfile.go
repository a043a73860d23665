// Package itemfile keeps the items of the replicated tables on a peer's disk. They restrict access,
// so they must outlive a single peer's process, a flushed Redis and a cluster that is founded again.
//
// The file is a sequence of frames. The first names the cluster, and each later one is a batch of
// [fsm.MergeItem]. A frame is:
//
//	length    4 bytes, little endian, of the payload
//	checksum  4 bytes: CRC32 of the length
//	checksum  4 bytes: CRC32 of the payload
//	payload
package itemfile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"srsx/fsm"
)

const (
	frameHead     = 12 // bytes
	itemsPerFrame = 1000
	// slack is how much the file may grow, in bytes, beyond twice its size at the last rewrite.
	slack = 1 << 20
)

var errTorn = errors.New("the last write did not finish")

// Read returns the items at path, and the owner that was given to [Disk.Label]. Without a file, both
// are empty. It ignores a last frame that a crash has cut off. Other damage is an error that
// matches fsm.ErrCorrupt.
func Read(path string) (tables fsm.Tables, owner string, err error) {
	d := NewDisk(path)
	defer d.Close()

	if err := d.readOn(); err != nil {
		return fsm.NewTables(), "", fmt.Errorf("read %s: %w", path, err)
	}

	return d.parsed.tables, d.parsed.owner, nil
}

// contents is the part of a file that has been parsed.
type contents struct {
	owner  string
	tables fsm.Tables
	frames int
	size   int64 // bytes
	isTorn bool  // an incomplete or damaged frame follows
}

// decode parses the bytes that follow c.size.
func (c *contents) decode(content []byte) error {
	const atomicFrames = 2 // the owner and a batch are written together, so they are never torn

	for {
		payload, rest, err := cutFrame(content)
		if errors.Is(err, errTorn) && c.frames >= atomicFrames {
			c.isTorn = len(content) > 0
			return nil
		}
		if err != nil {
			return fsm.ErrCorrupt
		}

		if c.frames == 0 {
			c.owner = string(payload)
		} else if err := c.decodeBatch(payload); err != nil {
			return err
		}

		c.frames++
		c.size += int64(len(content) - len(rest))
		content = rest
	}
}

func (c *contents) decodeBatch(batch []byte) error {
	_, commands, err := fsm.DecodeBatch(batch)
	if err != nil {
		return err
	}

	for _, command := range commands {
		item, ok := command.(fsm.MergeItem)
		if !ok {
			return fsm.ErrCorrupt
		}
		c.tables.Merge(fsm.Item(item))
	}

	return nil
}

func cutFrame(b []byte) (payload, rest []byte, err error) {
	// After a power loss, a file may end with zeros where the data did not reach the disk.
	if len(b) < frameHead || len(bytes.TrimLeft(b, "\x00")) == 0 {
		return nil, nil, errTorn
	}
	if crc32.ChecksumIEEE(b[:4]) != binary.LittleEndian.Uint32(b[4:]) {
		return nil, nil, fsm.ErrCorrupt
	}
	end := frameHead + int64(binary.LittleEndian.Uint32(b))
	if end > int64(len(b)) {
		return nil, nil, errTorn
	}
	payload = b[frameHead:end]
	rest = b[end:]
	switch {
	case crc32.ChecksumIEEE(payload) == binary.LittleEndian.Uint32(b[8:]):
		return payload, rest, nil
	case len(rest) == 0:
		return nil, nil, errTorn
	default:
		return nil, nil, fsm.ErrCorrupt
	}
}

func appendFrame(b, payload []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b[len(b)-4:]))
	b = binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(payload))
	return append(b, payload...)
}

func appendItems(b []byte, items []fsm.Item) []byte {
	for chunk := range slices.Chunk(items, itemsPerFrame) {
		commands := make([]fsm.Command, len(chunk))
		for i, item := range chunk {
			commands[i] = fsm.MergeItem(item)
		}
		b = appendFrame(b, fsm.AppendBatch(nil, time.Time{}, commands))
	}
	return b
}
