package wire

import "encoding/binary"

// KeyMaterial is a message with one or two stream keys, which are wrapped with the passphrase (draft section
// 3.2.2). A sender has an even and an odd key, and replaces the one that it does not use (section 6.1.6).
type KeyMaterial []byte

// Bits of [KeyMaterial.Keys].
const (
	EvenKey = 1
	OddKey  = 2
)

// Sizes of key material in bytes: a header, the salt, the wrap's check value, and the keys.
const (
	minKeyMaterial = 16 + 16 + 8 + 16
	maxKeyMaterial = 16 + 16 + 8 + 2*32
)

// keyMaterialIn returns nil for anything else, such as the error code with which a response refuses a key.
func keyMaterialIn(content []byte) KeyMaterial {
	hasSize := len(content) >= minKeyMaterial && len(content) <= maxKeyMaterial && len(content)%4 == 0
	if !hasSize || KeyMaterial(content).Keys() == 0 {
		return nil
	}

	return content
}

// Keys returns which keys the message has.
func (k KeyMaterial) Keys() byte { return k[3] & (EvenKey | OddKey) }

// isCounterMode reports whether the cipher is AES-CTR, which uses only the sequence number of a packet's
// header (draft section 6.1.2). AES-GCM authenticates the whole header.
func (k KeyMaterial) isCounterMode() bool {
	const cipherOffset, aesCTR = 8, 2

	return k[cipherOffset] == aesCTR
}

// Request returns the packet that announces the keys to a receiver.
func (k KeyMaterial) Request(timestamp, destination uint32) []byte {
	return k.packet(extensionKeyRequest, timestamp, destination)
}

// Response returns the packet that confirms the keys to a sender.
func (k KeyMaterial) Response(timestamp, destination uint32) []byte {
	return k.packet(extensionKeyResponse, timestamp, destination)
}

func (k KeyMaterial) packet(subtype uint16, timestamp, destination uint32) []byte {
	p := AppendControl(nil, controlExtension, timestamp, destination)
	binary.BigEndian.PutUint16(p[2:], subtype)

	return append(p, k...)
}

// KeyMaterialOf returns the part of p that announces or confirms new keys in a running connection, or nil.
func KeyMaterialOf(p []byte) KeyMaterial {
	if !IsA(p, controlExtension) || !isKeyExtension(binary.BigEndian.Uint16(p[2:])) {
		return nil
	}

	return keyMaterialIn(p[HeaderSize:])
}

// FirstKeyOf returns the part of a conclusion that announces or confirms the first key, or nil.
func FirstKeyOf(p []byte) KeyMaterial {
	h, list, _ := extensionsOf(p) // a malformed packet has none
	for _, e := range list {
		if h.Encrypted() && isKeyExtension(e.kind) {
			return keyMaterialIn(e.content)
		}
	}

	return nil
}

// WithFirstKey returns a copy of a caller's well-formed conclusion with other key material.
func WithFirstKey(p []byte, key KeyMaterial) []byte {
	h, list, _ := extensionsOf(p)
	for i, e := range list {
		if e.kind == extensionKeyRequest {
			list[i].content = key
		}
	}

	return appendExtensions(h.Append(nil), list)
}

func isKeyExtension(kind uint16) bool {
	return kind == extensionKeyRequest || kind == extensionKeyResponse
}
