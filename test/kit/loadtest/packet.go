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

// newPacket returns units copies of a frame in the wire format of kind.
func newPacket(kind Kind, f frame, units int) *packet {
	if kind == FLV {
		return flvPacket(f, units)
	}
	return rtmpPacket(f, units)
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
	chunkStream := f.kind // each track has its own
	header := []byte{chunkStream, 0, 0, 0}
	header = binary.BigEndian.AppendUint32(header, uint32(len(f.bytes))<<8|uint32(f.kind))
	p.repeat(append(append(header, 0, 0, 0, 0), f.bytes...))
	return p
}

// flvPacket puts each frame into its own tag and HTTP chunk, as SRS does.
func flvPacket(f frame, units int) *packet {
	size := uint32(len(f.bytes))
	line := fmt.Sprintf("%x\r\n", flvHead+size+flvTail)
	p := &packet{frame: f, units: units, body: len(line) + flvHead, stamp: len(line) + 4}
	unit := binary.BigEndian.AppendUint32([]byte(line), uint32(f.kind)<<24|size)
	unit = append(append(unit, make([]byte, flvHead-4)...), f.bytes...)
	p.repeat(append(binary.BigEndian.AppendUint32(unit, flvHead+size), "\r\n"...))
	return p
}

// mark stamps the packet as the next frames of s and returns its bytes.
func (p *packet) mark(s *session, now time.Time) []byte {
	sent := &s.sent
	if p.frame.kind == typeAudio {
		sent = &s.sentSounds
	}

	for i := range p.units {
		unit := p.unit(i)
		at := uint32(now.Sub(s.began).Milliseconds())
		unit[p.stamp], unit[p.stamp+1], unit[p.stamp+2] = byte(at>>16), byte(at>>8), byte(at)
		if p.stream > 0 {
			binary.LittleEndian.PutUint32(unit[p.stream:], s.message)
		}
		p.frame.put(unit[p.body:p.body+len(p.frame.bytes)], mark{s.stream, *sent, now.UnixNano()})
		*sent++
	}
	return p.bytes
}
