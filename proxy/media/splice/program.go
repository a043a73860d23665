package splice

import "srsx/proxy/media/ts"

// VideoFinder finds the PID of the pictures in MPEG-TS, from any packet on. Players do not follow
// pictures to another PID, so a feed that has them elsewhere cannot continue a stream. The zero value
// is ready.
type VideoFinder struct {
	pmt int // its PID; 0: unknown
}

// Find reads whole packets. It returns the PID if they have a PMT with pictures, and else 0.
func (f *VideoFinder) Find(b []byte) (pid int) {
	for ; len(b) >= ts.PacketSize; b = b[ts.PacketSize:] {
		p := b[:ts.PacketSize]
		switch {
		case p[0] != ts.SyncByte || !ts.StartsUnit(p):
		case ts.PID(p) == 0:
			f.pmt = ts.FirstProgram(ts.Payload(p))
		case ts.PID(p) == f.pmt:
			video, _ := ts.FirstVideo(ts.StreamList(ts.Payload(p)))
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

// PicturesIn reports whether a picture starts in some whole packets of MPEG-TS, and whether one of
// those is marked as a key frame. It needs no tables, so it can start anywhere in a stream.
func PicturesIn(b []byte) (picture, keyFrame bool) {
	for ; len(b) >= ts.PacketSize; b = b[ts.PacketSize:] {
		p := b[:ts.PacketSize]
		if p[0] == ts.SyncByte && ts.StartsVideo(p) {
			picture = true
			keyFrame = keyFrame || ts.IsRandomAccess(p)
		}
	}
	return picture, keyFrame
}
