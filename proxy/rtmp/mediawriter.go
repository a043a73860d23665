package rtmp

import (
	"srsx/proxy/media/tag"
	"srsx/proxy/transport/rtmpwire"
)

// mediaWriter sends media to a remote server with the timestamps of ffmpeg and OBS. They start at 0, and chunk
// headers hold deltas. An absolute time needs the extended field after 4 h 40 min, and servers disagree on
// whether further chunks repeat that field (RTMP 1.0 section 5.3.1.3).
type mediaWriter struct {
	conn *rtmpwire.Conn

	hasStarted bool
	start      uint32           // the stream's time of the first frame, in ms
	last       map[uint8]uint32 // the last timestamp sent, for audio and for video
}

func newMediaWriter(conn *rtmpwire.Conn) *mediaWriter {
	return &mediaWriter{conn: conn, last: make(map[uint8]uint32)}
}

func (w *mediaWriter) write(media []rtmpwire.Message) error {
	for i := range media {
		m := &media[i]
		if m.Type == rtmpwire.TypeAudio || m.Type == rtmpwire.TypeVideo {
			w.queueTrack(m)
		} else {
			w.queueData(m)
		}
	}

	return w.conn.Flush()
}

func (w *mediaWriter) queueTrack(m *rtmpwire.Message) {
	part := tag.First(m.Type, m.Body)
	if part.IsFrame() && !w.hasStarted {
		w.hasStarted = true
		w.start = m.Timestamp
	}

	// A delta cannot be negative, so a frame from before the start, or before the last one, gets none. Neither does
	// a codec's header, whose time may be ahead of the next frame.
	last, hasLast := w.last[m.Type]
	var delta uint32
	if part.IsFrame() {
		delta = uint32(max(int32(m.Timestamp-w.start-last), 0))
	}

	m.Timestamp = last + delta
	w.last[m.Type] = m.Timestamp

	if hasLast {
		w.conn.QueueDelta(m, delta)
	} else {
		w.conn.Queue(m)
	}
}

// queueData leaves metadata at 0, and gives other data, such as a cue point, the time of the latest frame.
func (w *mediaWriter) queueData(m *rtmpwire.Message) {
	if m.Timestamp != 0 {
		m.Timestamp = max(w.last[rtmpwire.TypeAudio], w.last[rtmpwire.TypeVideo])
	}

	w.conn.Queue(m)
}
