package srt

import (
	"bytes"
	"slices"
	"time"

	"srsx/proxy/srt/wire"
)

// The peer has no passphrase. It repeats the client's wrapped keys at each further origin, which can unwrap
// them only if it has the same passphrase.

// keyHistory holds the messages with a flow's current keys, oldest first. It is empty without encryption, and
// has at most three. libsrt announces both keys in each message, and gosrt only the new one.
type keyHistory []wire.KeyMaterial

// with returns the history after a message, or h for nil.
func (h keyHistory) with(message wire.KeyMaterial) keyHistory {
	if message == nil {
		return h
	}

	isReplaced := func(old wire.KeyMaterial) bool { return old.Keys()&^message.Keys() == 0 }

	return append(slices.DeleteFunc(slices.Clone(h), isReplaced), slices.Clone(message))
}

// forHandshake returns the newest message with the even key, with which every connection starts. It may be nil.
func (h keyHistory) forHandshake() wire.KeyMaterial {
	for _, message := range slices.Backward(h) {
		if message.Keys()&wire.EvenKey != 0 {
			return message
		}
	}

	return nil
}

// noteKeys reads a client's packet. A publisher announces its keys, and a player confirms those of its origin.
// After the first origin, the peer answers a publisher, and passes no origin's answer: gosrt would take the answer
// to a repeated key for that to its next one, and never announce it. f.mu is held.
func (f *flow) noteKeys(p []byte) {
	message := wire.KeyMaterialOf(p)
	f.keys = f.keys.with(message)

	hasFirstOrigin := len(f.legs) > 0 && !f.legs[0].later
	if message != nil && f.request.Publish && !hasFirstOrigin {
		f.server.send(message.Response(f.originClock.now(), f.caller.id), f.client)
	}
}

// withCurrentKeys returns the caller's conclusion for a later leg. flow.mu is held.
func (l *leg) withCurrentKeys(conclusion []byte) []byte {
	keys := l.flow.keys
	first := keys.forHandshake()
	if first == nil {
		return conclusion
	}

	if len(keys) == 1 {
		l.confirmedKeys = first
	}

	return wire.WithFirstKey(conclusion, first)
}

// repeatKeys announces a publisher's keys to a later origin until it has confirmed the newest. All messages go in
// their order, because gosrt takes an odd key only after an even one, and the reverse. p is the origin's last packet.
func (l *leg) repeatKeys(p []byte) {
	if !l.later || !l.flow.request.Publish || !l.flow.hello.Encrypted() {
		return
	}

	for _, message := range l.keysToRepeat(wire.KeyMaterialOf(p)) {
		l.socket.send(message.Request(wire.Micros(time.Since(l.started)), l.originID))
	}
}

// keysToRepeat takes the origin's confirmation, which may be nil, and returns the messages that are due.
func (l *leg) keysToRepeat(confirmed wire.KeyMaterial) keyHistory {
	f := l.flow
	f.mu.Lock()
	defer f.mu.Unlock()

	newest := f.keys[len(f.keys)-1]
	if bytes.Equal(confirmed, newest) {
		l.confirmedKeys = newest
	}

	if l.state != relaying || bytes.Equal(l.confirmedKeys, newest) || time.Since(l.keysRepeated) < keyInterval {
		return nil
	}

	l.keysRepeated = time.Now()

	return f.keys
}

// playsEncrypted reports whether the flow is a player with a passphrase. The cipher uses the sequence numbers, so
// the peer cannot shift them, and two origins must not use one number for different media. Such a player
// skips some numbers at a further origin, and changes to it at once.
func (f *flow) playsEncrypted() bool { return f.hello.Encrypted() && !f.request.Publish }

// firstSequence returns the number at which a leg starts. f.mu is held.
func (f *flow) firstSequence() uint32 {
	if !f.playsEncrypted() || !f.up.Load() {
		return f.next
	}

	// The old origin may send this many until it is closed. They must also fit the player's buffer.
	return wire.Advance(f.next, f.hello.Window/8)
}
