package fanout

import (
	"slices"
	"sync"
	"time"

	"github.com/pion/rtp"

	"srsx/proxy/media/packet"
	"srsx/proxy/webrtc/sdp"
)

const (
	// A ring stores packets for retransmission and new viewers. It doubles until it holds repairTime, which is
	// ten round trips of 300 ms. Its size must divide 2^16.
	minRing = 2048    // packets: 10 s at 2 Mbit/s
	maxRing = 1 << 14 // at most 25 MB
	// maxCatchUp is the most packets that a new viewer starts behind. More would congest its line.
	maxCatchUp = minRing

	ringStart = 1 << 32 // first index; high enough that late packets cannot underflow

	maxBatch = 64 // packets
)

// track stores recent packets under a 64-bit index that continues across sources.
type track struct {
	writing sync.Mutex // guards the fields that name no other lock

	active bool   // guarded by Stream.mu: the current source uses this track
	layer  string // guarded by Stream.mu
	meter  rateMeter

	kind  Kind
	clock uint32           // Hz
	names map[uint8]string // codec names by payload type

	next       uint64 // index after the newest
	sent       uint64 // index after the last one sent to viewers
	batchStart time.Time
	newSource  bool // the next packet is the first of a source

	source    int    // counts source changes
	sequence  uint16 // added to the source's sequence numbers
	shift     uint32 // added to its timestamps
	stamp     uint32 // newest timestamp
	lastWrite time.Time

	// Index and timestamp of the latest key frame. Index 0 means none.
	key         uint64
	keyStamp    uint32
	sourceStart time.Time

	// Index and time at which the current pass through the ring began.
	lap      uint64
	lapStart time.Time
	// oldest is the first index that the ring still had when it last grew. An earlier one may have been
	// sent and forgotten. Storing it again could encrypt two packets with the same nonce.
	oldest uint64

	mu   sync.RWMutex // guards ring against readers other than the writer
	ring []entry
}

// entry is an RTP packet before the per-viewer rewrite.
type entry struct {
	index uint64
	data  []byte
}

func newTrack(k Kind) *track {
	return &track{kind: k, next: ringStart, sent: ringStart, ring: make([]entry, minRing), lap: ringStart}
}

func (t *track) size() uint64 { return uint64(len(t.ring)) }

// fitRing doubles a ring that has been filled within repairTime.
func (t *track) fitRing(now time.Time) {
	if t.lapStart.IsZero() {
		t.lapStart = now
	}
	if t.next-t.lap < t.size() {
		return
	}
	if now.Sub(t.lapStart) >= repairTime || t.size() == maxRing {
		t.lap = t.next
		t.lapStart = now
		return
	}

	t.oldest = max(t.oldest, t.next-t.size())

	t.mu.Lock()
	defer t.mu.Unlock()

	old := t.ring
	t.ring = make([]entry, 2*len(old))
	for _, p := range old {
		if p.data != nil {
			t.ring[p.index%t.size()] = p
		}
	}
}

// begin prepares the track for a new source.
func (t *track) begin(codecs []Codec) {
	t.writing.Lock()
	defer t.writing.Unlock()
	t.newSource = true
	t.names = make(map[uint8]string)
	for _, c := range codecs {
		t.names[c.Payload] = c.name()
		t.clock = sdp.Format{Map: c.Map}.Clock()
	}
}

// mapTimestamp converts a source timestamp. It fails before the source's first packet.
func (t *track) mapTimestamp(stamp uint32) (mapped uint32, ok bool) {
	t.writing.Lock()
	defer t.writing.Unlock()
	return stamp + t.shift, !t.newSource
}

// write stores a packet. It reports whether the batch is ready, or the index of a late packet.
func (t *track) write(b []byte, now time.Time) (ready bool, late uint64) {
	var head rtp.Header
	payload, ok := packet.Parse(b, &head)
	if !ok {
		return false, 0
	}
	t.meter.count(len(b), now)
	t.fitRing(now)
	index := t.number(&head, now)
	slot := &t.ring[index%t.size()]
	if index < t.oldest || index+t.size() <= t.next || slot.index == index {
		return false, 0 // too old, or a duplicate
	}
	stored := head
	stored.SequenceNumber = uint16(index)
	stored.Timestamp += t.shift
	stored.SSRC = t.kind.ssrc()
	t.mu.Lock()
	slot.index = index
	slot.data = packet.Append(slot.data[:0], &stored, payload)
	t.mu.Unlock()
	if index < t.sent {
		return false, index
	}
	t.advance(index, &head, payload, now)
	return t.kind == Audio || head.Marker || t.next-t.sent >= maxBatch || now.Sub(t.batchStart) >= batchDelay, 0
}

// number returns a packet's index. A large jump in sequence or time counts as a new source.
func (t *track) number(head *rtp.Header, now time.Time) uint64 {
	index := packet.Extend(t.next-1, head.SequenceNumber+t.sequence)
	jump := int64(index - t.next)
	timeJump := int32(head.Timestamp + t.shift - t.stamp)
	far := int64(t.clock) * int64(maxLag/time.Second)
	if !t.newSource && max(jump, -jump) <= int64(t.size()) && max(int64(timeJump), -int64(timeJump)) <= far {
		return index
	}
	t.newSource = false
	t.source++
	t.sequence = uint16(t.next) - head.SequenceNumber
	t.shift = t.stamp - head.Timestamp
	if !t.lastWrite.IsZero() {
		t.shift += uint32(now.Sub(t.lastWrite).Seconds() * float64(t.clock))
	}
	t.key = 0
	t.sourceStart = now
	return t.next
}

// advance adds a packet to the current batch.
func (t *track) advance(index uint64, head *rtp.Header, payload []byte, now time.Time) {
	if t.next == t.sent {
		t.batchStart = now
	}
	stamp := head.Timestamp + t.shift
	if index >= t.next {
		t.next = index + 1
		t.stamp = stamp
		t.lastWrite = now
	}
	isNewFrame := t.key == 0 || stamp != t.keyStamp
	if t.kind == Video && isNewFrame && packet.StartsKeyFrame(t.names[head.PayloadType], payload) {
		t.key = index
		t.keyStamp = stamp
	}
}

// get returns nil if the packet is not in the ring.
func (t *track) get(index uint64) []byte {
	if p := &t.ring[index%t.size()]; p.index == index {
		return p.data
	}
	return nil
}

// start returns where a new viewer begins, or false if it must wait for a key frame.
func (t *track) start() (index uint64, ok bool) {
	switch {
	case t.kind == Audio:
		return t.sent, true
	case t.key != 0 && t.next-t.key < maxCatchUp && t.stamp-t.keyStamp <= t.clock*uint32(maxLag/time.Second):
		return t.key, true
	default:
		return t.sent, t.lastWrite.Sub(t.sourceStart) > keyFrameTimeout
	}
}

// copy is get for goroutines other than the writer.
func (t *track) copy(index uint64) []byte {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Clone(t.get(index))
}
