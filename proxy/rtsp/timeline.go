package rtsp

import (
	"encoding/base64"
	"encoding/binary"
	"strings"
	"time"

	"github.com/pion/rtcp"

	"srsx/proxy/media/packet"
	"srsx/proxy/session/failover"
	"srsx/proxy/transport/rtspwire"
)

// sink takes the packets for a player.
type sink interface {
	send(channel int, b []byte)
}

// timeline makes one track of successive origins look like one source: the same SSRC, and sequence numbers, timestamps
// and sender reports that go on. The packets of the first origin pass unchanged.
type timeline struct {
	track

	out     sink
	channel int

	// What the player has got.
	hasPlayed       bool
	source          uint32
	last            position
	isWithinFrame   bool
	packets, octets uint32
	clock           clock
	reportedStamp   uint32
	reportedTime    uint64 // in NTP's format; 0: no report yet

	// How the current origin's packets are changed.
	state      lineState
	offset     position
	timeOffset uint64 // for its reports
	hasReport  bool   // timeOffset is known
	changedAt  time.Time
	nextClock  clock // the origin's, until it has an entry
	hasNewSets bool  // its SDP has other parameter sets
}

type lineState uint8

const (
	flowing     lineState = iota
	overlapping           // the origin still sends what the player has
	awaitsEntry           // media was lost, so the player needs a key frame
)

// change starts the next origin.
func (t *timeline) change(next track, found meeting, nextClock clock, now time.Time) {
	t.hasNewSets = !found.isFound && (t.hasNewSets || next.fmtp != t.fmtp)
	t.track = next
	t.changedAt = now
	t.nextClock = nextClock
	t.hasReport = false
	t.state = awaitsEntry

	if found.isFound {
		t.offset = found.offset
		t.state = overlapping
	}
}

// play changes a packet in place and sends it, unless the player has no use for it. It reports whether the packet
// has become a part of the timeline.
func (t *timeline) play(p rtpPacket, now time.Time) bool {
	if p.payloadType() != t.payloadType { // a further format, such as repairs, has its own numbers
		t.out.send(t.channel, p)
		return false
	}

	if !t.hasPlayed || t.changedAt.IsZero() {
		t.source = p.source()
	}

	if t.state == awaitsEntry {
		t.tryEntry(p, now)
	}
	if t.state == overlapping && int16(p.sequence()+t.offset.sequence-t.last.sequence) > 0 {
		t.state = flowing
	}
	if t.state != flowing {
		return false
	}

	stamp := p.stamp() + t.offset.stamp
	if stamp != t.last.stamp || !t.hasPlayed {
		t.clock.note(stamp, now, t.rate)
	}

	t.emit(p, position{p.sequence() + t.offset.sequence, stamp})

	return true
}

func (t *timeline) emit(p rtpPacket, at position) {
	t.hasPlayed = true
	t.last = at
	t.isWithinFrame = !p.isMarked()
	t.packets++
	t.octets += uint32(len(p) - packet.HeaderSize)

	p.set(at.sequence, at.stamp, t.source)
	t.out.send(t.channel, p)
}

// tryEntry lets the track flow again if a packet can follow a gap.
func (t *timeline) tryEntry(p rtpPacket, now time.Time) {
	t.nextClock.note(p.stamp(), now, t.rate)

	offset := t.offsetByClock(now)
	stamp := p.stamp() + offset

	fits := p.isEntry(&t.track) && (!t.hasPlayed || isAfter(stamp, t.last.stamp))
	if !fits && now.Sub(t.changedAt) < failover.KeyFrameWait {
		return
	}

	if t.isWithinFrame && t.hasPictures() {
		t.last.sequence++ // the gap tells the player to drop that frame
	}
	if t.hasNewSets {
		t.sendParameterSets(stamp)
	}

	t.offset = position{t.last.sequence + 1 - p.sequence(), offset}
	t.state = flowing
}

// offsetByClock makes a gap as long as it was by this peer's clock. An origin that passes the encoder's own timestamps
// keeps the offset, which is exact.
func (t *timeline) offsetByClock(now time.Time) uint32 {
	const tolerance = 2 // seconds; random timestamps are hours apart

	offset := t.clock.best.stampAt(now, t.rate) - t.nextClock.best.stampAt(now, t.rate)

	difference := int64(int32(offset - t.offset.stamp))
	if !t.hasPlayed || max(difference, -difference) < tolerance*int64(t.rate) {
		return t.offset.stamp
	}

	return offset
}

// sendParameterSets sends those of the SDP, since an encoder may have them nowhere else (RFC 6184 and RFC 7798).
func (t *timeline) sendParameterSets(stamp uint32) {
	const version, maxSize = 2 << 6, 1400

	t.hasNewSets = false
	values := rtspwire.Parameters(t.fmtp)

	for _, name := range []string{"sprop-parameter-sets", "sprop-vps", "sprop-sps", "sprop-pps"} {
		for text := range strings.SplitSeq(values[name], ",") {
			header := [packet.HeaderSize]byte{version, byte(t.payloadType)}

			p, err := base64.StdEncoding.AppendDecode(header[:], []byte(text))
			if err == nil && text != "" && len(p) <= maxSize {
				t.emit(p, position{t.last.sequence + 1, stamp})
			}
		}
	}
}

// report passes on a sender report (RFC 3550, section 6.4.1), and drops all other RTCP: BYE would end the player.
// The time goes on from the last report, because players follow it and the origins' clocks may differ.
func (t *timeline) report(b []byte) {
	if !isSenderReport(t.channel+1, b) || t.state != flowing {
		return
	}

	ntp := binary.BigEndian.Uint64(b[8:])
	stamp := binary.BigEndian.Uint32(b[reportStampAt:]) + t.offset.stamp

	if !t.hasReport && t.reportedTime != 0 {
		elapsed := int64(int32(stamp-t.reportedStamp)) << 32 / int64(t.rate)
		t.timeOffset = t.reportedTime + uint64(elapsed) - ntp
	}

	t.hasReport = true
	t.reportedStamp = stamp
	t.reportedTime = ntp + t.timeOffset

	source := t.source
	if t.changedAt.IsZero() { // the report may precede the first packet
		source = binary.BigEndian.Uint32(b[4:])
	}

	// RFC 3550 wants a CNAME with each report, and GStreamer aligns only tracks that have the same one.
	report := &rtcp.SenderReport{SSRC: source, NTPTime: t.reportedTime, RTPTime: stamp, PacketCount: t.packets, OctetCount: t.octets}
	compound, _ := rtcp.Marshal([]rtcp.Packet{report, rtcp.NewCNAMESourceDescription(source, "srsx")}) // both are valid

	t.out.send(t.channel+1, compound)
}
