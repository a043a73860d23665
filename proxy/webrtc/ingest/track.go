package ingest

import (
	"encoding/binary"
	"slices"
	"sort"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"srsx/proxy/media/packet"
	"srsx/proxy/webrtc/sdp"
)

const (
	// maxPictures and maxSounds bound a store, in packets of up to 2 KB. They hold 12 s at 6 Mbit/s.
	maxPictures = 8192
	maxSounds   = 2048
	maxSpare    = 512 // buffers that wait for their next packet

	maxGap      = 2048 // packets; no encoder could repeat more, so the store starts again
	maxRequests = 250  // packets in one NACK

	firstIndex = 1 << 32 // high enough that late packets cannot underflow
)

// track stores the encoder's recent packets of one kind, and puts them in order. An index is a sequence number
// that does not wrap. Times count from the start of the session.
type track struct {
	*section

	// The first packet decides these, and narrows the section to its format.
	codec  string
	source uint32 // the encoder's SSRC

	slots []slot
	first uint64 // the index of slots[0]; 0 before the first packet
	ready uint64 // all packets before it have come, or are given up
	spare [][]byte

	repeats  bool   // the last packet that was requested has come
	needsKey bool   // since the last key frame, a packet was given up
	stamp    uint32 // of the newest ready frame
	frame    uint64 // where that frame starts
	key      uint64 // where the newest key frame starts; each frame of sound is one

	reception reception
}

// slot is a packet, or the gap that a lost one has left.
type slot struct {
	data      []byte        // nil while it is missing
	at        time.Duration // when it came, or was missed; never less than that of the slot before
	requests  int
	startsKey bool // a key frame starts here
}

func (t *track) end() uint64 { return t.first + uint64(len(t.slots)) }

// slot returns nil for an index outside the store.
func (t *track) slot(index uint64) *slot {
	if index < t.first || index >= t.end() {
		return nil
	}

	return &t.slots[index-t.first]
}

// indexAt returns the first index whose time is not before a moment.
func (t *track) indexAt(moment time.Duration) uint64 {
	return t.first + uint64(sort.Search(len(t.slots), func(i int) bool { return t.slots[i].at >= moment }))
}

// keyFrameFrom returns the start of the first key frame that came at a moment or later, or nil.
func (t *track) keyFrameFrom(moment time.Duration) *slot {
	if newest := t.slot(t.key); newest == nil || newest.at < moment {
		return nil
	}

	index := t.indexAt(moment)
	for index < t.key && !t.slot(index).startsKey {
		index++
	}

	return t.slot(index)
}

// add stores a packet of the encoder's own SSRC.
func (t *track) add(head *rtp.Header, payload []byte, now time.Duration) {
	if t.first == 0 {
		t.narrow([]sdp.Format{{Payload: head.PayloadType}})
		t.codec = t.formats[0].Name()
		t.source = head.SSRC
		t.restart(firstIndex + uint64(head.SequenceNumber))
	}
	if head.SSRC != t.source {
		return
	}

	index := packet.Extend(t.end()-1, head.SequenceNumber)
	if index >= t.end() {
		t.reception.count(int(index - t.end()))
	}

	if index > t.end()+maxGap {
		t.restart(index)
		t.needsKey = true
	}
	for t.end() <= index {
		t.slots = append(t.slots, slot{at: now})
	}
	t.fill(index, head, payload)
}

func (t *track) restart(index uint64) {
	t.slots = nil
	t.first = index
	t.ready = index
}

// addRepair stores a packet of RTX, whose payload starts with the original sequence number (RFC 4588 section 4).
func (t *track) addRepair(head *rtp.Header, payload []byte) {
	if len(payload) >= 2 {
		t.fill(packet.Extend(t.end()-1, binary.BigEndian.Uint16(payload)), head, payload[2:])
	}
}

// fill never changes a stored packet: two packets with one number would break the encryption.
func (t *track) fill(index uint64, head *rtp.Header, payload []byte) {
	s := t.slot(index)
	if s == nil || s.data != nil {
		return
	}

	if s.requests > 0 {
		t.repeats = true // OBS does so for sound without saying it
	}

	var buffer []byte
	if last := len(t.spare) - 1; last >= 0 {
		buffer, t.spare = t.spare[last], t.spare[:last]
	}

	head.PayloadType = t.formats[0].Payload
	head.SSRC = t.ssrc()
	s.data = packet.Append(slices.Grow(buffer[:0], packet.HeaderSize+len(payload)), head, payload)
}

// release makes packets ready, up to a gap that may still be filled. It reports whether a key frame has begun.
func (t *track) release(now time.Duration) (hasKeyFrame bool) {
	patience := reorderTime
	if t.repeats || slices.Contains(t.formats[0].Feedback, "nack") {
		patience = repairTime
	}

	key := t.key
	for ; t.ready < t.end(); t.ready++ {
		s := t.slot(t.ready)
		if s.data != nil {
			t.noteFrame(s.data)
			continue
		}
		if now-s.at < patience {
			break
		}

		t.needsKey = true
		t.repeats = false // a packet that was only late may have set it
	}

	return t.key != key
}

func (t *track) noteFrame(data []byte) {
	payload := data[packet.HeaderSize:]
	if len(payload) == 0 {
		return
	}

	if stamp := binary.BigEndian.Uint32(data[4:]); stamp != t.stamp || t.frame == 0 {
		t.stamp = stamp
		t.frame = t.ready
	}

	if t.key != t.frame && (!t.isVideo() || packet.StartsKeyFrame(t.codec, payload)) {
		t.key = t.frame
		t.needsKey = false

		if start := t.slot(t.frame); start != nil {
			start.startsKey = true
		}
	}
}

// request returns the NACK that is due, or nil. The pauses between the requests for a packet grow, so that they
// suit any round trip.
func (t *track) request(now time.Duration) rtcp.Packet {
	var lost []uint16
	for index := t.ready; index < t.end() && len(lost) < maxRequests; index++ {
		s := t.slot(index)
		due := s.at + requestStep*time.Duration(s.requests*(s.requests+1)/2)
		if s.data == nil && now >= due {
			s.requests++
			lost = append(lost, uint16(index))
		}
	}

	if lost == nil {
		return nil
	}

	return &rtcp.TransportLayerNack{SenderSSRC: reporter, MediaSSRC: t.source, Nacks: rtcp.NackPairsFromSequenceNumbers(lost)}
}

// trim drops the packets that came before a moment, and those for which there is no room.
func (t *track) trim(before time.Duration) {
	room := maxSounds
	if t.isVideo() {
		room = maxPictures
	}

	for len(t.slots) > room || (t.first < t.ready && t.slots[0].at < before) {
		if data := t.slots[0].data; data != nil && len(t.spare) < maxSpare {
			t.spare = append(t.spare, data)
		}

		t.slots[0] = slot{}
		t.slots = t.slots[1:]
		t.first++
	}

	t.ready = max(t.ready, t.first)
}
