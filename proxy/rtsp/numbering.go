package rtsp

import (
	"encoding/binary"
	"math/rand/v2"
	"strconv"
)

// numbering makes a track of a [Feed] start as the answer to PLAY has announced. That answer cannot wait for the key
// frame with which the player starts, so it names a random position, and the packets are shifted to fit.
//
// The sender reports before a key frame name one instant for all tracks. So the announced timestamps do so too.
type numbering struct {
	start  position // as announced
	offset position

	hasSequence, hasStamp bool // that part of offset is known
}

// newNumbering avoids the timestamp 0, which ffmpeg takes for none.
func newNumbering() numbering {
	return numbering{start: position{sequence: rand.N[uint16](1 << 15), stamp: 1 + rand.N[uint32](1<<30)}}
}

// apply changes the player's own copy of a packet of RTP or RTCP.
func (n *numbering) apply(channel int, b []byte) {
	if isSenderReport(channel, b) {
		stamp := b[reportStampAt:]
		binary.BigEndian.PutUint32(stamp, n.stampOf(binary.BigEndian.Uint32(stamp)))
	}
	if !isRTP(channel, b) {
		return
	}

	p := rtpPacket(b)
	if !n.hasSequence {
		n.hasSequence = true
		n.offset.sequence = n.start.sequence - p.sequence()
	}

	p.set(p.sequence()+n.offset.sequence, n.stampOf(p.stamp()), p.source())
}

func (n *numbering) stampOf(stamp uint32) uint32 {
	if !n.hasStamp {
		n.hasStamp = true
		n.offset.stamp = n.start.stamp - stamp
	}

	return stamp + n.offset.stamp
}

// numberFeed chooses the start of each track, and returns the entries of RTP-Info (RFC 2326, section 12.33).
func (c *client) numberFeed() (entries []string) {
	for index := range c.media.tracks {
		n := newNumbering()
		c.numberings = append(c.numberings, n)

		if c.routes[2*index].isSetUp() {
			entries = append(entries, c.infoEntry(index, strconv.Itoa(int(n.start.sequence)), strconv.Itoa(int(n.start.stamp))))
		}
	}

	return entries
}
