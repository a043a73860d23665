package wire

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Types of handshake extensions (draft section 3.2.1).
const (
	extensionRequest     = 1 // the caller's version, flags and latency
	extensionResponse    = 2 // the listener's
	extensionKeyRequest  = 3
	extensionKeyResponse = 4
	extensionStreamID    = 5
	extensionCongestion  = 6 // absent in live mode
)

// maxStreamID is SRT's own limit, in bytes.
const maxStreamID = 512

// libsrt's defaults for live mode (draft section 3.2.1.1.1). gosrt accepts nothing else.
const (
	liveVersion = 0x010401 // or later
	liveFlags   = 0x3b     // TSBPDSND, TSBPDRCV, TLPKTDROP, PERIODICNAK, REXMITFLG
	dropFlags   = 0x0a     // TSBPDRCV, TLPKTDROP
	cryptFlag   = 0x04     // always set
	streamFlag  = 0x40     // bytes instead of messages
	optionsSize = 12       // bytes of a request or response
)

type extension struct {
	kind    uint16
	content []byte // part of the packet
}

// extensionsOf splits a handshake. A wrong size is [ErrHandshake], to protect the origin.
func extensionsOf(p []byte) (h Handshake, list []extension, err error) {
	h, err = ParseHandshake(p)
	if err != nil {
		return h, nil, err
	}
	for rest := p[HandshakeSize:]; len(rest) > 0; {
		if len(rest) < 4 {
			return h, nil, fmt.Errorf("%w: %d bytes after the last extension", ErrHandshake, len(rest))
		}
		kind := binary.BigEndian.Uint16(rest)
		size := 4 * int(binary.BigEndian.Uint16(rest[2:]))
		rest = rest[4:]
		if size > len(rest) {
			return h, nil, fmt.Errorf("%w: extension %d of %d bytes, only %d remain", ErrHandshake, kind, size, len(rest))
		}
		list = append(list, extension{kind, rest[:size]})
		rest = rest[size:]
	}
	return h, list, nil
}

func appendExtensions(b []byte, list []extension) []byte {
	for _, e := range list {
		b = binary.BigEndian.AppendUint16(b, e.kind)
		b = binary.BigEndian.AppendUint16(b, uint16(len(e.content)/4))
		b = append(b, e.content...)
	}

	return b
}

// StreamIDOf returns the stream ID of a conclusion, or "". Errors wrap [ErrHandshake].
func StreamIDOf(p []byte) (id string, err error) {
	h, list, err := extensionsOf(p)
	for _, e := range list {
		if e.kind != extensionStreamID || h.Extension&flagConfig == 0 {
			continue
		}
		if len(e.content) > maxStreamID {
			return "", fmt.Errorf("%w: stream id of %d bytes", ErrHandshake, len(e.content))
		}
		text := slices.Clone(e.content) // zero-padded little-endian words
		reverseWords(text)
		id = strings.TrimRight(string(text), "\x00") // the last one counts, as in libsrt
	}
	return id, err
}

// WithStreamID returns a copy of a conclusion with another stream ID. Errors wrap [ErrHandshake] or
// [ErrStreamID].
func WithStreamID(p []byte, id string) ([]byte, error) {
	h, list, err := extensionsOf(p)
	if err != nil {
		return nil, err
	}
	text := append([]byte(id), make([]byte, -len(id)&3)...)
	reverseWords(text)
	list = slices.DeleteFunc(list, func(e extension) bool { return e.kind == extensionStreamID })
	h.Extension |= flagConfig
	out := appendExtensions(h.Append(nil), append(list, extension{extensionStreamID, text}))
	if len(id) > maxStreamID || len(out) > MaxHandshake {
		return nil, fmt.Errorf("%w: too long", ErrStreamID)
	}
	return out, nil
}

// HasLiveDefaults reports whether a caller's conclusion asks for live mode with its default flags.
func HasLiveDefaults(p []byte) (live bool) {
	_, list, _ := extensionsOf(p) // a malformed packet has none
	for _, e := range list {
		if e.kind == extensionCongestion {
			return false
		}
		if e.kind == extensionRequest && len(e.content) >= optionsSize {
			version := binary.BigEndian.Uint32(e.content)
			flags := binary.BigEndian.Uint32(e.content[4:])
			live = version >= liveVersion && flags&(liveFlags|streamFlag) == liveFlags
		}
	}
	return live
}

// DropsLatePackets reports whether a caller goes on without a packet that does not arrive in time.
func DropsLatePackets(p []byte) bool {
	_, list, _ := extensionsOf(p) // a malformed packet has none

	return slices.ContainsFunc(list, func(e extension) bool {
		return e.kind == extensionRequest && len(e.content) >= optionsSize && binary.BigEndian.Uint32(e.content[4:])&dropFlags == dropFlags
	})
}

// LiveConclusion returns the conclusion of a caller that receives in live mode. The listener keeps each
// packet for the latency, which is at most 65 s.
func (h Handshake) LiveConclusion(latency time.Duration) []byte {
	h.Version = versionSRT
	h.Kind = Conclusion
	h.Extension = flagOptions

	p := h.Append(nil)
	p = binary.BigEndian.AppendUint16(p, extensionRequest)
	p = binary.BigEndian.AppendUint16(p, optionsSize/4)
	p = binary.BigEndian.AppendUint32(p, liveVersion)
	p = binary.BigEndian.AppendUint32(p, liveFlags|cryptFlag)
	p = binary.BigEndian.AppendUint16(p, uint16(latency.Milliseconds()))
	return binary.BigEndian.AppendUint16(p, 0) // the latency of the unused direction
}

// CanMove reports whether a conclusion has nothing that ties the connection to its two ends: no AES-GCM,
// refused key, file mode, packet filter, group or unknown extension.
func CanMove(p []byte) bool {
	h, list, err := extensionsOf(p)
	key := FirstKeyOf(p)
	if err != nil || (h.Encrypted() && (key == nil || !key.isCounterMode())) {
		return false
	}

	return !slices.ContainsFunc(list, func(e extension) bool {
		return e.kind != extensionRequest && e.kind != extensionResponse && e.kind != extensionStreamID && !isKeyExtension(e.kind)
	})
}
