package splice

// MPEG-TS (ISO 13818-1, section 2.4.3).
const (
	tsPacket   = 188 // bytes
	tsSync     = 0x47
	maxUnit    = 8 << 20 // bytes of one PES packet
	ticksPerMS = 90      // 90 kHz
	clockWrap  = 1 << 33 // where the clock wraps
)

func startsUnit(p []byte) bool { return p[1]&0x40 != 0 }

func pidOf(p []byte) int { return int(p[1]&0x1f)<<8 | int(p[2]) }

// payloadOf returns nil for a malformed packet.
func payloadOf(p []byte) []byte {
	const head = 4
	from := head
	if p[3]&0x20 != 0 {
		from += 1 + int(p[4])
	}
	if p[3]&0x10 == 0 || from >= len(p) {
		return nil
	}
	return p[from:]
}

// section returns a table's bytes between its length and its CRC (section 2.4.4).
func section(payload []byte) []byte {
	const crc = 4
	if len(payload) == 0 || len(payload) < 1+int(payload[0])+3 {
		return nil
	}
	table := payload[1+int(payload[0]):]
	length := int(table[1]&0x0f)<<8 | int(table[2])
	if length < crc || len(table) < 3+length {
		return nil
	}
	return table[3 : 3+length-crc]
}

// firstProgram returns the PID of the first program's PMT, -1 if there is none.
func firstProgram(payload []byte) int {
	const head, entry = 5, 4
	table := section(payload)
	for at := head; at+entry <= len(table); at += entry {
		if program := int(table[at])<<8 | int(table[at+1]); program != 0 {
			return int(table[at+2]&0x1f)<<8 | int(table[at+3])
		}
	}
	return -1
}

// streamsOf returns the part of a PMT that lists the elementary streams (section 2.4.4.8).
func streamsOf(payload []byte) []byte {
	const head = 9
	table := section(payload)
	if len(table) < head {
		return nil
	}
	return table[min(head+int(table[7]&0x0f)<<8+int(table[8]), len(table)):]
}

// videoPID returns the first video PID among the streams of a PMT, or -1, and its stream type.
func videoPID(table []byte) (pid int, streamType uint8) {
	const entry = 5
	for at := 0; at+entry <= len(table); {
		switch table[at] {
		case 0x01, 0x02, 0x10, 0x33, streamAVC, streamHEVC: // MPEG-1, MPEG-2, MPEG-4, VVC
			return int(table[at+1]&0x1f)<<8 | int(table[at+2]), table[at]
		}
		at += entry + int(table[at+3]&0x0f)<<8 + int(table[at+4])
	}
	return -1, 0
}

// pesHeader is the fixed part of a PES header. Its last byte is the length of the rest.
const pesHeader = 9

// isVideoPES reads the stream ID of a PES packet (table 2-22).
func isVideoPES(pes []byte) bool { return len(pes) > 3 && pes[3]&0xf0 == 0xe0 }

// elementaryOf returns a packet's payload without the PES header.
func elementaryOf(p []byte) []byte {
	payload := payloadOf(p)
	if startsUnit(p) && len(payload) >= pesHeader {
		return payload[min(pesHeader+int(payload[pesHeader-1]), len(payload)):]
	}
	return payload
}

const stampSize = 5 // bytes of a PTS or DTS

// stampsOf returns the PTS and DTS fields that a PES packet has (section 2.4.3.6).
func stampsOf(pes []byte) []byte {
	if len(pes) < pesHeader || pes[0] != 0 || pes[1] != 0 || pes[2] != 1 {
		return nil
	}
	count := min(max(int(pes[7]>>6)-1, 0), (len(pes)-pesHeader)/stampSize)
	return pes[pesHeader:][:count*stampSize]
}

func readStamp(b []byte) uint64 {
	return uint64(b[0]>>1&7)<<30 | uint64(b[1])<<22 | uint64(b[2]>>1)<<15 | uint64(b[3])<<7 | uint64(b[4]>>1)
}

func writeStamp(b []byte, ticks uint64) {
	ticks %= clockWrap
	b[0] = b[0]&0xf1 | byte(ticks>>30)<<1
	b[1] = byte(ticks >> 22)
	b[2] = byte(ticks>>15)<<1 | 1
	b[3] = byte(ticks >> 7)
	b[4] = byte(ticks)<<1 | 1
}

// isRandomAccess reads a packet's random_access_indicator (section 2.4.3.5).
func isRandomAccess(p []byte) bool { return p[3]&0x20 != 0 && p[4] > 0 && p[5]&0x40 != 0 }

// PicturesIn reports whether a picture starts in some whole packets of MPEG-TS, and whether one of
// those is marked as a key frame. It needs no tables, so it can start anywhere in a stream.
func PicturesIn(b []byte) (picture, keyFrame bool) {
	for ; len(b) >= tsPacket; b = b[tsPacket:] {
		p := b[:tsPacket]
		if p[0] == tsSync && startsUnit(p) && isVideoPES(payloadOf(p)) {
			picture = true
			keyFrame = keyFrame || isRandomAccess(p)
		}
	}
	return picture, keyFrame
}
