package gossip

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
)

// An encrypted message of memberlist starts with a version, which is not authenticated. Peers send version 1.
// If a host changes that to 0, memberlist removes padding that is not there, and panics. So the transport
// never lets it see version 0.

// Values of memberlist's wire format.
const (
	paddedVersion = 0
	typeEncrypted = 10 // in a stream; a length of 4 bytes and the version follow
	typeChecksum  = 12 // in a packet; a CRC-32 and the message follow

	versionOffset = 5 // bytes from typeEncrypted
)

var errPadded = errors.New("gossip message is damaged: it has version 0")

// safePacket returns a new packet with a label and a message, which must not be empty.
//
// A plain ping also starts with 0, and a peer must accept it while encryption is being turned on. So such a message
// gets a checksum in front. memberlist then reads it as plain text, or drops it if it requires encryption.
func safePacket(label, message []byte) []byte {
	if message[0] != paddedVersion {
		return slices.Concat(label, message)
	}

	checksum := binary.BigEndian.AppendUint32([]byte{typeChecksum}, crc32.ChecksumIEEE(message))

	return slices.Concat(label, checksum, message)
}

// streamHead collects the start of a stream's only message, up to its version.
type streamHead struct {
	labelSize int // bytes before the message; a reply has no label
	seen      []byte
}

// check takes the next bytes of the stream. Once it has returned errPadded, it always does.
func (h *streamHead) check(next []byte) error {
	versionAt := h.labelSize + versionOffset
	missing := versionAt + 1 - len(h.seen)
	h.seen = append(h.seen, next[:min(len(next), missing)]...)

	if len(h.seen) > versionAt && h.seen[h.labelSize] == typeEncrypted && h.seen[versionAt] == paddedVersion {
		return errPadded
	}

	return nil
}
