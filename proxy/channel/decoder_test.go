package channel_test

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// run is a part of a stream that comes from one encoder.
type run struct {
	name   string
	from   uint32        // the encoder's time of its first frame
	at     time.Time     // when that arrived
	paused time.Duration // before that
}

// recording is what a decoder finds in a stream.
type recording struct {
	runs                   []run
	pause                  time.Duration // the longest between two frames, after the first second
	sounds, silences       int
	publishes, unpublishes int
}

func (r recording) order() string {
	var names []string
	for _, run := range r.runs {
		names = append(names, run.name)
	}
	return strings.Join(names, " ")
}

// watch checks what a server has got, over all its connections.
func (s *studio) watch(host string) recording {
	s.t.Helper()
	from := s.server(host)
	s.mu.Lock()
	defer s.mu.Unlock()
	d := decoder{studio: s, last: make(map[uint8]arrival), shown: make(map[uint32]bool)}
	d.publishes = from.publishes
	d.unpublishes = from.unpublishes
	for i, a := range from.got {
		if slices.Contains(from.starts, i) {
			d.headers = make(map[uint8][]byte)
			d.isStarting = true
			d.codecs = make(map[uint8]string)
			d.publishedAt = a.at
		}
		problem := cmp.Or(d.checkFormat(a), d.decode(a))
		if problem != "" {
			s.t.Fatalf("message %d at %d ms, %q, after %q: %s", i, a.Timestamp, a.Data, d.order(), problem)
		}
	}
	return d.recording
}

type decoder struct {
	recording

	studio     *studio
	headers    map[uint8][]byte
	last       map[uint8]arrival // frame of each type
	shown      map[uint32]bool
	latest     arrival
	shift      uint32 // of the current run
	firstShown uint32 // presentation time of its first picture on this connection
	isStarting bool   // a connection has had no frame yet

	codecs      map[uint8]string // of this connection, by type
	publishedAt time.Time
}

// checkFormat is as strict as SRS and MediaMTX together.
func (d *decoder) checkFormat(a arrival) (problem string) {
	if a.Type == splice.Data {
		return ""
	}

	p := tag.First(a.Type, a.Data)
	known := d.codecs[a.Type]
	d.codecs[a.Type] = p.Codec

	switch {
	case known == "" && a.at.Sub(d.publishedAt) > second:
		return "a track starts late"
	case known != "" && known != p.Codec:
		return "the codec changes"
	case known != "" && p.Type == tag.Audio && p.Kind == tag.Header && !bytes.Equal(a.Data, d.headers[a.Type]):
		return "the header of the sound changes"
	default:
		return ""
	}
}

func (d *decoder) decode(a arrival) (problem string) {
	role, _ := splice.Classify(a.Message)
	if role == splice.Header || a.Type == splice.Data {
		d.headers[a.Type] = a.Data
		return ""
	}
	last, hasLast := d.last[a.Type]
	step := int32(a.Timestamp - d.latest.Timestamp)
	name, at, hasLabel := a.label()
	switch {
	case hasLast && int32(a.Timestamp-last.Timestamp) <= 0:
		return "time does not go on"
	case !d.isStarting && (step > 250 || step < -250):
		return "time jumps, so SRS would correct it"
	case !hasLabel && d.codecs[splice.Audio] == "AAC" && d.headers[splice.Audio] == nil:
		return "silence has no header"
	case !hasLabel:
		d.silences++
	default:
		problem = d.decodeFrame(a, d.studio.encoders[name], at)
	}
	if len(d.runs) > 0 && a.at.Sub(d.runs[0].at) > second { // by then the channel knows the pace of its input
		d.pause = max(d.pause, a.at.Sub(d.latest.at))
	}
	d.last[a.Type] = a
	d.latest = a
	d.isStarting = false
	return problem
}

func (d *decoder) decodeFrame(a arrival, e *encoder, at uint32) (problem string) {
	role, _ := splice.Classify(a.Message)
	canStart := role == splice.KeyFrame || e.noPicture
	lastName, lastAt, _ := d.last[a.Type].label()
	isNewRun := len(d.runs) == 0 || d.runs[len(d.runs)-1].name != e.name
	if isNewRun {
		d.runs = append(d.runs, run{name: e.name, from: at, at: a.at, paused: a.at.Sub(d.latest.at)})
	}

	shown := splice.PresentationTime(a.Message)
	shift := shown - at
	if a.Type == splice.Video && !e.hevc {
		shift -= e.delay(at)
	}

	switch {
	case (isNewRun || d.isStarting) && !canStart:
		return "a run starts without a key frame"
	case canStart, e.stamp != nil && a.Type == splice.Video:
		d.shift = shift
	case shift != d.shift:
		return "picture and sound are apart"
	}
	if a.Type == splice.Audio {
		d.sounds++
		if !e.mp3 && !bytes.HasPrefix(d.headers[splice.Audio], e.audioHeader()[:4]) {
			return "sound has another header"
		}
		return ""
	}
	followsKey := e.openGOP && at-lastAt == 3*pictureTime && lastAt%e.gopMS() == 0
	if isNewRun || d.isStarting {
		d.firstShown = shown
	}
	isLeading := int32(shown-d.firstShown) < 0
	switch {
	case !bytes.Equal(d.headers[splice.Video], e.videoHeader()):
		return "picture has another header"
	case isLeading, !canStart && !followsKey && (lastName != e.name || at != lastAt+pictureTime):
		return "picture lacks its reference"
	case d.shown[shown]:
		return "two pictures are shown at once"
	}
	d.shown[shown] = true
	return ""
}
