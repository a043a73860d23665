package srt

import (
	"hash/crc32"

	"srsx/proxy/media/ts"
	"srsx/proxy/srt/wire"
)

// maxMeeting bounds the packets that a meeting remembers: half a minute of frames. It then starts again.
const maxMeeting = 4096

// meeting aligns the two legs of a player in a planned move. Origins pass a publisher's payloads on
// unchanged, so one that both have sent gives the offset between their sequence numbers. Nothing is
// buffered: the player asks for what it lacks after the change, and ignores what it gets twice.
//
// The key is a payload's checksum.
type meeting map[uint32]sighting

type sighting struct {
	fromNext bool
	sequence uint32
}

// see notes a data packet. Once the legs have met, it returns what to add to the next leg's numbers.
func (m meeting) see(p []byte, fromNext bool) (shift uint32, met bool) {
	payload := p[wire.HeaderSize:]
	if mayRecur(payload) {
		return 0, false
	}

	sum := crc32.ChecksumIEEE(payload)
	sequence := wire.Sequence(p)

	if len(m) == maxMeeting {
		clear(m)
	}

	switch other, seen := m[sum]; {
	case seen && fromNext && !other.fromNext:
		return other.sequence - sequence, true
	case seen && !fromNext && other.fromNext:
		return sequence - other.sequence, true
	default:
		m[sum] = sighting{fromNext, sequence}
	}
	return 0, false
}

// mayRecur reports whether a payload is MPEG-TS without a timestamp. Tables, null packets and the filler of a
// constant bit rate come again and again.
func mayRecur(payload []byte) bool {
	if len(payload) == 0 || payload[0] != ts.SyncByte {
		return false
	}

	for ; len(payload) >= ts.PacketSize; payload = payload[ts.PacketSize:] {
		if _, _, isStamped := ts.Times(payload[:ts.PacketSize]); isStamped {
			return false
		}
	}

	return true
}

// renumber gives a packet for a player the numbers that the player knows. flow.mu is held.
func (l *leg) renumber(p []byte) {
	f := l.flow
	isData := !wire.IsControl(p)
	if isData {
		l.next = wire.NextSequence(p, l.next)
	}
	if l.later {
		wire.ShiftSent(p, l.shift)
		wire.SetAck(p, f.hello.FirstPacket) // gosrt acknowledges the unused direction too
	}
	if isData && f.meeting != nil {
		if shift, met := f.meeting.see(p, l != f.legs[0]); met {
			f.legs[1].shift = shift
			f.meeting = nil
		}
	}
}

// endMeeting runs when one of the two legs has closed. If they have not met, the next one continues
// the numbers, and the player may miss some media. f.mu is held.
func (f *flow) endMeeting(oldClosed bool) { //nolint:revive // the bool is state, not a mode
	if f.meeting != nil && oldClosed {
		f.legs[0].shift = f.next - f.legs[0].next
	}
	f.meeting = nil
}
