package splice

// PacketSize is the size of a packet of MPEG-TS, in bytes.
const PacketSize = tsPacket

// Packet is one packet of MPEG-TS, for readers that look at a stream without splitting it into
// messages. Its length is [PacketSize].
type Packet []byte

// InSync reports whether the packet starts with the sync byte.
func (p Packet) InSync() bool { return p[0] == tsSync }

// PID returns the packet identifier.
func (p Packet) PID() int { return pidOf(p) }

// StartsUnit reports whether a table or a PES packet starts here.
func (p Packet) StartsUnit() bool { return startsUnit(p) }

// IsRandomAccess reads the random_access_indicator, which not all muxers set on key frames.
func (p Packet) IsRandomAccess() bool { return isRandomAccess(p) }

// Elementary returns the payload without the PES header.
func (p Packet) Elementary() []byte { return elementaryOf(p) }

// Section returns a table's bytes between its length and its CRC, or nil if the table does not fit.
func (p Packet) Section() []byte { return section(payloadOf(p)) }

// FirstProgram reads a PAT, and returns the PID of the first program's PMT, or -1.
func (p Packet) FirstProgram() int { return firstProgram(payloadOf(p)) }

// Streams reads a PMT, and returns its list of elementary streams.
func (p Packet) Streams() []byte { return streamsOf(payloadOf(p)) }

// Times returns the timestamps of the PES packet that starts here, at 90 kHz. They have 33 bits.
func (p Packet) Times() (pts, dts uint64, ok bool) {
	stamps := stampsOf(payloadOf(p))
	if len(stamps) == 0 {
		return 0, 0, false
	}
	return readStamp(stamps), readStamp(stamps[len(stamps)-stampSize:]), true
}

// KeyFrameFinder recognizes a key frame of H.264 or H.265 in the parts of one PES packet.
type KeyFrameFinder struct{ scanner nalScanner }

// NewKeyFrameFinder takes the stream type of the PMT.
func NewKeyFrameFinder(streamType uint8) KeyFrameFinder {
	return KeyFrameFinder{nalScanner{codec: streamType}}
}

// Read takes the next bytes of the picture. When done is true, further bytes cannot change the answer.
func (f *KeyFrameFinder) Read(b []byte) (isKey, done bool) {
	isKey = f.scanner.findsKeyFrame(b)
	return isKey, f.scanner.done
}

// IsTS reports whether a message holds packets of MPEG-TS.
func IsTS(m Message) bool { return isTS(m) }
