package srt

import (
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/media/codec"
	"srsx/proxy/media/ts"
	"srsx/proxy/srt/wire"
)

// maxEarlySound is how many ticks before the key frame the sound may start. It is half a usual PES packet of AAC.
const maxEarlySound = 85 * ts.TicksPerMS

// cleanStart lets a publisher's picture and sound begin at a key frame at a further origin. Until then, it turns their
// packets of MPEG-TS into null packets. So SRT's numbers, ACKs and timeouts are as always, and tables and data pass.
type cleanStart struct {
	pmt    int // its PID; 0: unknown
	tracks []startingTrack

	keyAt  time.Time // zero until the key frame
	keyPTS uint64
}

type startingTrack struct {
	pid     int
	codec   string
	isVideo bool

	// Where it has begun, since the publisher may send any packet again.
	hasBegun bool
	sequence uint32
	offset   int
}

// needsCleanStart is false for most kinds of origins. MediaMTX gives up after 1 MB without media.
func (f *flow) needsCleanStart(origin lb.Origin) bool {
	profiles := f.server.config.Profiles

	return f.request.Publish && !f.hello.Encrypted() && profiles != nil && profiles.Of(origin).NeedsCleanStart
}

// withCleanStart returns a client's packet, or a copy of it without the media that the leg must not get yet.
func (l *leg) withCleanStart(p []byte) []byte {
	s := l.start.Load()
	if s == nil || wire.IsControl(p) {
		return p
	}

	f := l.flow
	f.mu.Lock()
	defer f.mu.Unlock()

	blanked := slices.Clone(p)
	isOver := l.isStartOverdue(s) || !s.blank(blanked, f.next)
	if l.prepared && (isOver || !s.keyAt.IsZero()) {
		l.prepared = false
		l.upstream.Ready(f.server.config.JoinTime + f.latency())
	}

	if isOver {
		l.start.Store(nil)
		return p
	}

	return blanked
}

// isStartOverdue reports whether the leg must get everything now. flow.mu is held.
func (l *leg) isStartOverdue(s *cleanStart) bool {
	switch {
	case !s.keyAt.IsZero():
		return time.Since(s.keyAt) > soundWait
	case l.prepared: // viewers have another origin
		return time.Since(l.established) > keyFrameWait
	default:
		return time.Since(l.established) > urgentKeyFrameWait
	}
}

// blank rewrites a data packet in place. next is the number after the publisher's newest packet. It returns false
// if the stream has no key frames to wait for.
func (s *cleanStart) blank(p []byte, next uint32) bool {
	sequence := wire.Sequence(p)
	isNewest := wire.Distance(sequence, next) == 1 // else later packets are blank already

	for offset := wire.HeaderSize; offset < len(p); offset += ts.PacketSize {
		b := p[offset:]
		if len(b) < ts.PacketSize || b[0] != ts.SyncByte || !s.readTables(b) {
			return false
		}

		if s.tracks == nil && ts.PID(b) != 0 { // it may be media
			makeNull(b)
		}

		i := slices.IndexFunc(s.tracks, func(t startingTrack) bool { return t.pid == ts.PID(b) })
		if i < 0 {
			continue
		}

		t := &s.tracks[i]
		if !t.hasBegun && isNewest && s.begins(t, b) {
			t.hasBegun = true
			t.sequence = sequence
			t.offset = offset
		}

		isEarlier := wire.Distance(t.sequence, sequence) < 0 || (sequence == t.sequence && offset < t.offset)
		if !t.hasBegun || isEarlier {
			makeNull(b)
		}
	}

	return true
}

// readTables learns the tracks from the first PMT, as the origin does. It returns false if that has no pictures.
func (s *cleanStart) readTables(b []byte) bool {
	if s.tracks != nil || !ts.StartsUnit(b) {
		return true
	}
	if ts.PID(b) == 0 {
		s.pmt = ts.FirstProgram(ts.Payload(b))
		return true
	}
	if ts.PID(b) != s.pmt {
		return true
	}

	for stream := range ts.Streams(ts.StreamList(ts.Payload(b))) {
		if stream.Codec != "" {
			s.tracks = append(s.tracks, startingTrack{pid: stream.PID, codec: stream.Codec, isVideo: stream.IsVideo})
		}
	}

	return slices.ContainsFunc(s.tracks, func(t startingTrack) bool { return t.isVideo })
}

// begins reports whether a track can begin with a packet, and notes the key frame. Sound goes by its timestamp,
// because an encoder may send it long after its picture.
func (s *cleanStart) begins(t *startingTrack, b []byte) bool {
	pts, _, isStamped := ts.Times(b)
	if !ts.StartsUnit(b) || !isStamped {
		return false
	}

	if s.keyAt.IsZero() && t.isVideo && (ts.IsRandomAccess(b) || codec.HasKeyUnit(t.codec, ts.Elementary(b))) {
		s.keyAt = time.Now()
		s.keyPTS = pts
	}

	return !s.keyAt.IsZero() && (pts+maxEarlySound-s.keyPTS)%ts.ClockWrap < ts.ClockWrap/2
}

// makeNull writes a null packet (ISO 13818-1, section 2.4.3.3).
func makeNull(b []byte) {
	clear(b[:ts.PacketSize])
	copy(b, "\x47\x1f\xff\x10")
}
