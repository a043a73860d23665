package splice

// VideoFinder finds the PID of the pictures in MPEG-TS, from any packet on. Players do not follow
// pictures to another PID, so a feed that has them elsewhere cannot continue a stream. The zero value
// is ready.
type VideoFinder struct {
	pmt int // its PID; 0: unknown
}

// Find reads whole packets. It returns the PID if they have a PMT with pictures, and else 0.
func (f *VideoFinder) Find(b []byte) (pid int) {
	for ; len(b) >= tsPacket; b = b[tsPacket:] {
		p := b[:tsPacket]
		switch {
		case p[0] != tsSync || !startsUnit(p):
		case pidOf(p) == 0:
			f.pmt = firstProgram(payloadOf(p))
		case pidOf(p) == f.pmt:
			video, _ := videoPID(streamsOf(payloadOf(p)))
			pid = max(pid, video)
		}
	}
	return pid
}

// VideoPIDOf returns the PID of the pictures if m has the tables of a [TSReader], and else 0.
func VideoPIDOf(m Message) int {
	if m.Type != tsTables {
		return 0
	}
	return new(VideoFinder).Find(m.Data)
}
