package ingest

import (
	"cmp"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"srsx/proxy/media/packet"
	"srsx/proxy/session/failover"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/secure"
)

// role is what the follower has asked of a link.
type role uint8

const (
	unused   role = iota
	prepared      // starts with the next key frame if it can wait, while another link carries the stream
	carrying      // starts at once, so that the sound need not wait for a key frame
)

// feeding is where a link is in the stream.
type feeding struct {
	role         role
	since        time.Duration // it starts with no frame that came earlier
	patience     time.Duration // after so long with packets, it starts without a picture
	waitingSince time.Duration

	hasKeyFrame bool
	isFed       bool
	beganAt     time.Duration
	fedAt       time.Duration
	position    time.Duration // it has sent what came up to then
	outputs     [2]output     // as Publisher.tracks
}

// output is where a link is in a track.
type output struct {
	next  uint64 // the index to send
	shift uint64 // the origin's sequence number is index - shift
	first uint64 // the lowest number with this shift; an earlier one was another packet

	isIntroduced bool
	awaitsKey    bool
	reportAt     time.Duration // of the sender report that the origin has
	credit       int           // packets that the origin may ask for again
}

// skipTo continues at an index. It leaves out one sequence number, so that the origin sees the gap.
func (o *output) skipTo(index uint64) {
	o.first = o.next - o.shift + 1
	o.next = index
	o.shift = index - o.first
}

// Prepare implements [follow.Conn]. The link is ready soon after its first key frame.
func (l *link) Prepare() {
	p := l.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	l.role = prepared
	l.since = p.now()
	l.patience = failover.KeyFrameWait
	if l.needsTracksAtOnce {
		l.patience = pictureWait
	}
	l.upstream.Ready(failover.KeyFrameWait)
}

// Switch implements [follow.Conn].
func (l *link) Switch() {
	p := l.publisher
	p.mu.Lock()
	defer p.mu.Unlock()

	l.role = carrying
	l.since = p.delivered // viewers must get nothing twice
	l.patience = pictureWait
}

// begin starts all tracks at one moment, and reports whether that has come.
func (l *link) begin(now time.Duration) bool {
	p := l.publisher
	if l.role == unused || !p.HasMedia() {
		return false
	}

	l.waitingSince = cmp.Or(l.waitingSince, now)

	lead := p.tracks[0]
	entry := lead.keyFrameFrom(l.since)
	mayLackKey := l.role == carrying || l.needsTracksAtOnce
	if mayLackKey && entry == nil {
		entry = lead.slot(lead.frame)
	}

	switch {
	case entry != nil && entry.at >= l.since:
		l.position = entry.at
	case now-l.waitingSince >= l.patience:
		l.position = now
	default:
		return false
	}

	for i, t := range p.tracks {
		// Numbers start in the lower half, or early loss could desynchronize the SRTP rollover counter.
		l.outputs[i] = output{next: firstIndex + rand.Uint64N(1<<15), awaitsKey: t.isVideo() && !l.needsTracksAtOnce}
		l.outputs[i].skipTo(t.indexAt(l.position))
	}

	l.isFed = true
	l.beganAt = now
	l.fedAt = now

	return true
}

func (l *link) wantsKeyFrames(now time.Duration) bool {
	if !l.isFed {
		return l.role != unused && !l.isFirst
	}

	awaitsPlayers := !l.isFirst && now-l.beganAt < arrivalTime

	return awaitsPlayers || !l.hasKeyFrame || l.upstream.WatchesMedia()
}

// feed sends the ready packets that came up to a horizon. Like TCP, it stops while the origin does not answer,
// and catches up afterwards.
func (l *link) feed(now, horizon time.Duration, out *datagram.Sender) {
	step := (now - l.fedAt) * catchUpSpeed
	l.fedAt = now
	if l.unanswered > pauseChecks || l.introduce(now, out) {
		return
	}

	l.position = max(l.position, min(l.position+step, horizon))

	for t, o := l.due(); t != nil; t, o = l.due() {
		o.awaitsKey = o.awaitsKey && !t.slot(o.next).startsKey && now-l.beganAt < failover.KeyFrameWait
		l.sendNext(t, o, out)
		o.next++
	}
}

// due returns the track whose next packet came first, or nil if none is due. In any other order, the tracks could
// drift apart by more than maxSkew while the link catches up.
func (l *link) due() (first *track, its *output) {
	until := l.position

	for i, t := range l.publisher.tracks {
		o := &l.outputs[i]
		if o.next < t.first {
			o.skipTo(t.first)
		}

		if o.next < t.ready && t.slot(o.next).at <= until {
			first, its = t, o
			until = t.slot(o.next).at - 1
		}
	}

	return first, its
}

// introduce sends the first packet of each track alone, and reports whether the others must still wait. MediaMTX takes
// the tracks that it sees within 2 s, and numbers them in that order. It then takes the packets that it has as simultaneous.
func (l *link) introduce(now time.Duration, out *datagram.Sender) bool {
	if !l.needsTracksAtOnce {
		return false
	}

	age := now - l.beganAt
	for i, t := range l.publisher.tracks {
		o := &l.outputs[i]
		if o.isIntroduced || t.first == 0 || age < time.Duration(i)*warmUp/3 {
			continue
		}

		o.isIntroduced = true
		o.skipTo(max(o.next, t.first)) // which frees a number

		if o.next < t.ready {
			l.sendNext(t, o, out)
			o.next++
		} else { // the picture pauses
			empty := rtp.Header{PayloadType: t.formats[0].Payload, SSRC: t.ssrc(), Timestamp: t.stamp}
			l.send(packet.Append(nil, &empty, nil), o.first-1, out)
		}
	}

	return age <= warmUp
}

func (l *link) sendNext(t *track, o *output, out *datagram.Sender) {
	if o.awaitsKey { // the packet takes no number
		o.shift++
		return
	}

	if !l.hasKeyFrame && t == l.publisher.tracks[0] && t.slot(o.next).startsKey {
		l.hasKeyFrame = true
		l.upstream.Ready(warmUp)
	}

	data := t.slot(o.next).data
	if data == nil {
		return
	}

	if sender := l.publisher.senderOf(t); sender.at != o.reportAt {
		o.reportAt = sender.at
		l.report(t, sender, binary.BigEndian.Uint32(data[4:]), out)
	}

	l.send(data, o.next-o.shift, out)
	o.credit = min(o.credit+1, maxGap)
}

// report passes the encoder's clock on, before a packet with a timestamp. SRS converts nothing until it has two
// reports, and takes the clock rate from them. It miscalculates a packet that is older than the last report.
func (l *link) report(t *track, sender senderReport, stamp uint32, out *datagram.Sender) {
	const second = 1 << 32 // of NTP

	clock := t.formats[0].Clock()
	ntp := sender.ntp + uint64(int64(int32(stamp-sender.stamp))*second/int64(clock))

	for _, age := range []uint32{2, 1} { // seconds
		report := rtcp.SenderReport{SSRC: t.ssrc(), NTPTime: ntp - uint64(age)*second, RTPTime: stamp - age*clock}
		l.line.Send(l.keys.EncryptRTCP(&report), out)
	}
}

func (l *link) send(data []byte, number uint64, out *datagram.Sender) {
	p := l.publisher
	binary.BigEndian.PutUint16(data[2:], uint16(number))

	sealed, err := l.keys.Out.EncryptRTP(p.buffer.reserve(len(data)+secure.Overhead, out), data, &p.head)
	if err != nil {
		return // the key is used up, after 2^48 packets
	}

	p.buffer.commit(len(sealed), out)
	l.line.Send(sealed, out)
}

// repeat answers the origin's NACK from the store.
func (l *link) repeat(lost *rtcp.TransportLayerNack) {
	for i, t := range l.publisher.tracks {
		o := &l.outputs[i]
		if t.ssrc() != lost.MediaSSRC {
			continue
		}

		for _, pair := range lost.Nacks {
			pair.Range(func(sequence uint16) bool {
				end := o.next - o.shift
				number := packet.Extend(end-1, sequence)
				s := t.slot(number + o.shift)
				if o.credit > 0 && number >= o.first && number < end && s != nil && s.data != nil {
					o.credit--
					l.send(s.data, number, nil)
				}

				return o.credit > 0
			})
		}
	}
}

// sendBuffer holds encrypted packets while they are queued, so that adjacent ones leave in one send.
type sendBuffer struct {
	owner  *datagram.Sender // no other queue points into the buffer
	queued [32 << 10]byte
	used   int
	single [4 << 10]byte // for a packet that leaves at once
}

// queueOf returns a reader's queue, or nil if it is not the first reader. A second port or a hot restart brings another.
func (b *sendBuffer) queueOf(out *datagram.Sender) *datagram.Sender {
	b.owner = cmp.Or(b.owner, out)
	if out != b.owner {
		return nil
	}

	return out
}

// reserve returns an empty slice with room for some bytes.
func (b *sendBuffer) reserve(size int, out *datagram.Sender) []byte {
	if out == nil {
		return b.single[:0]
	}

	if b.used+size > len(b.queued) {
		out.Flush()
		b.used = 0
	}

	return b.queued[b.used:b.used]
}

func (b *sendBuffer) commit(size int, out *datagram.Sender) {
	if out != nil {
		b.used += size
	}
}
