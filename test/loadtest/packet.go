package loadtest

import (
	"encoding/binary"
	"fmt"
	"time"
)

// packet holds frames in wire format, ready for a single write.
type packet struct {
	frame  frame
	bytes  []byte
	units  int // frames in it
	body   int // offset of the frame in a unit
	stamp  int // offset of the timestamp's low 24 bits
	stream int // offset of the message stream ID; 0: none
}

// unit returns frame i with its framing.
func (p *packet) unit(i int) []byte {
	size := len(p.bytes) / p.units
	return p.bytes[i*size : (i+1)*size]
}

func (p *packet) repeat(unit []byte) {
	for range p.units {
		p.bytes = append(p.bytes, unit...)
	}
}

// rtmpPacket puts each frame into one chunk. It relies on the chunk size that [mediatest]
// announces.
func rtmpPacket(f frame, units int) *packet {
	p := &packet{frame: f, units: units, body: 12, stamp: 1, stream: 8}
	const chunkStream = 6
	header := []byte{chunkStream, 0, 0, 0}
	header = binary.BigEndian.AppendUint32(header, uint32(len(f.bytes))<<8|typeVideo)
	p.repeat(append(append(header, 0, 0, 0, 0), f.bytes...))
	return p
}

// flvPacket puts each frame into its own tag and HTTP chunk, as SRS does.
func flvPacket(f frame, units int) *packet {
	size := uint32(len(f.bytes))
	line := fmt.Sprintf("%x\r\n", flvHead+size+flvTail)
	p := &packet{frame: f, units: units, body: len(line) + flvHead, stamp: len(line) + 4}
	unit := binary.BigEndian.AppendUint32([]byte(line), typeVideo<<24|size)
	unit = append(append(unit, make([]byte, flvHead-4)...), f.bytes...)
	p.repeat(append(binary.BigEndian.AppendUint32(unit, flvHead+size), "\r\n"...))
	return p
}

// mark stamps the packet as the next frames of s and returns its bytes.
func (p *packet) mark(s *session, now time.Time) []byte {
	for i := range p.units {
		unit := p.unit(i)
		at := uint32(now.Sub(s.began).Milliseconds())
		unit[p.stamp], unit[p.stamp+1], unit[p.stamp+2] = byte(at>>16), byte(at>>8), byte(at)
		if p.stream > 0 {
			binary.LittleEndian.PutUint32(unit[p.stream:], s.message)
		}
		p.frame.put(unit[p.body:p.body+len(p.frame.bytes)], mark{s.stream, s.sent, now.UnixNano()})
		s.sent++
	}
	return p.bytes
}

// sound returns an AAC message in RTMP wire format.
func sound(s *session) []byte {
	const chunkStream, typeAudio = 4, 8
	at := uint32(time.Since(s.began).Milliseconds())
	b := make([]byte, 12+soundSize)
	b[0], b[1], b[2], b[3] = chunkStream, byte(at>>16), byte(at>>8), byte(at)
	binary.BigEndian.PutUint32(b[4:], soundSize<<8|typeAudio)
	binary.LittleEndian.PutUint32(b[8:], s.message)
	b[12], b[13] = 0xaf, 1
	return b
}
