// Package ts reads the packets and tables of MPEG-TS (ISO 13818-1). It copies nothing.
// A function that takes a packet reads the first one of its argument, which must be whole.
package ts

// Packets and their clock (section 2.4.3).
const (
	PacketSize = 188 // bytes
	SyncByte   = 0x47
	TicksPerMS = 90      // 90 kHz
	ClockWrap  = 1 << 33 // where the clock wraps
)

// StartsUnit reports whether a table or a PES packet starts in a packet.
func StartsUnit(p []byte) bool { return p[1]&0x40 != 0 }

// PID returns the identifier of a packet.
func PID(p []byte) int { return int(p[1]&0x1f)<<8 | int(p[2]) }

// Payload returns what follows the adaptation field of a packet, or nil.
func Payload(p []byte) []byte {
	const head = 4
	from := head
	if p[3]&0x20 != 0 {
		from += 1 + int(p[4])
	}
	if p[3]&0x10 == 0 || from >= PacketSize {
		return nil
	}
	return p[from:PacketSize]
}

// pesHeader is the fixed part of a PES header. Its last byte is the length of the rest.
const pesHeader = 9

// StreamID returns the ID of the PES packet that starts in a packet (table 2-22), or 0.
func StreamID(p []byte) byte {
	payload := Payload(p)
	if !StartsUnit(p) || len(payload) < 4 || string(payload[:3]) != "\x00\x00\x01" {
		return 0
	}
	return payload[3]
}

// StartsVideo reports whether a PES packet of MPEG video starts in a packet.
func StartsVideo(p []byte) bool { return StreamID(p)&0xf0 == 0xe0 }

// StartsAudio reports whether a PES packet of MPEG audio, such as AAC, starts in a packet.
func StartsAudio(p []byte) bool { return StreamID(p)&0xe0 == 0xc0 }

// Elementary returns a packet's payload without the PES header.
func Elementary(p []byte) []byte {
	payload := Payload(p)
	if StartsUnit(p) && len(payload) >= pesHeader {
		return payload[min(pesHeader+int(payload[pesHeader-1]), len(payload)):]
	}
	return payload
}

// PES packets with these IDs have data where others have flags and timestamps.
const paddingStream, privateStream2 = 0xbe, 0xbf

// StampSize is the size of a PTS or DTS, in bytes.
const StampSize = 5

// Stamps returns the PTS and DTS fields that a PES packet has (section 2.4.3.6).
func Stamps(pes []byte) []byte {
	if len(pes) < pesHeader || pes[0] != 0 || pes[1] != 0 || pes[2] != 1 {
		return nil
	}
	if id := pes[3]; id == paddingStream || id == privateStream2 {
		return nil
	}
	count := min(max(int(pes[7]>>6)-1, 0), (len(pes)-pesHeader)/StampSize)
	return pes[pesHeader:][:count*StampSize]
}

// Times returns the timestamps of the PES packet that starts in a packet, in ticks.
func Times(p []byte) (pts, dts uint64, ok bool) {
	stamps := Stamps(Payload(p))
	if len(stamps) == 0 {
		return 0, 0, false
	}
	return ReadStamp(stamps), ReadStamp(stamps[len(stamps)-StampSize:]), true
}

// ReadStamp returns the ticks of a PTS or DTS field.
func ReadStamp(b []byte) uint64 {
	return uint64(b[0]>>1&7)<<30 | uint64(b[1])<<22 | uint64(b[2]>>1)<<15 | uint64(b[3])<<7 | uint64(b[4]>>1)
}

// WriteStamp sets the ticks of a PTS or DTS field, and keeps its prefix.
func WriteStamp(b []byte, ticks uint64) {
	ticks %= ClockWrap
	b[0] = b[0]&0xf1 | byte(ticks>>30)<<1
	b[1] = byte(ticks >> 22)
	b[2] = byte(ticks>>15)<<1 | 1
	b[3] = byte(ticks >> 7)
	b[4] = byte(ticks)<<1 | 1
}

// IsRandomAccess reads a packet's random_access_indicator (section 2.4.3.5).
func IsRandomAccess(p []byte) bool { return p[3]&0x20 != 0 && p[4] > 0 && p[5]&0x40 != 0 }
