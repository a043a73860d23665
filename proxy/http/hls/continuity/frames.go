package continuity

import (
	"cmp"
	"slices"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/ts"
)

// frame is a picture, a frame of sound, or a PES packet of another track.
type frame struct {
	segment      int // its index
	offset, size int // of its PES packet in the segment
	startsPacket bool

	isPicture bool
	isSound   bool // of the first such track
	isKey     bool // a picture at which a player can start

	stamp time.Duration // the origin's timestamp
	at    time.Duration // on the clock of [Recorded.Start]

	// data is the same at all origins: a frame of sound without its header, or the end of a key frame or of other data.
	data   []byte
	header []byte // of AAC, which each origin writes in its own way; otherwise nil
}

func isPicture(f frame) bool { return f.isPicture }

// keyTail is how many bytes identify a key frame. Origins differ in what they put at its start.
const keyTail = 32

// readFrames returns at least one frame: a segment that cannot be read counts as a single key frame.
// A last picture without a length is missing, because nothing marks its end.
func readFrames(s Recorded, index int) []frame {
	var frames []frame
	splitter := splice.NewTSSplitter()
	soundPID := -1
	for offset := 0; ; {
		m, size, err := splitter.Split(s.Body[offset:])
		if err != nil || size == 0 {
			break
		}

		f := frame{segment: index, offset: offset, size: size, startsPacket: true}
		f.stamp = time.Duration(m.Timestamp) * time.Millisecond
		offset += size
		if ts.StreamID(m.Data) == 0 {
			continue
		}
		if soundPID < 0 && ts.StartsAudio(m.Data) {
			soundPID = ts.PID(m.Data)
		}

		kind, _ := splice.Classify(m)
		f.isPicture = ts.StartsVideo(m.Data)
		f.isKey = f.isPicture && kind == splice.KeyFrame
		f.isSound = ts.PID(m.Data) == soundPID
		if f.isSound {
			frames = appendSoundFrames(frames, f, elementaryOf(m.Data))
			continue
		}

		if f.isKey || !f.isPicture {
			data := elementaryOf(m.Data)
			f.data = data[max(len(data)-keyTail, 0):]
		}
		frames = append(frames, f)
	}
	if len(frames) == 0 {
		return []frame{{segment: index, startsPacket: true, isPicture: true, isKey: true, at: s.Start}}
	}

	zero := startStamp(frames, s.Duration)
	for i := range frames {
		frames[i].at = s.Start + frames[i].stamp - zero
	}
	return frames
}

// startStamp returns the timestamp from which a segment's duration counts. That is the one of its key
// frame if only some late sound of the segment before precedes it.
func startStamp(frames []frame, duration time.Duration) time.Duration {
	const lastFrames = 200 * time.Millisecond // the longest time from the last timestamp to the end
	picture := frames[max(slices.IndexFunc(frames, isPicture), 0)]
	if picture.isKey && picture.stamp+duration < frames[len(frames)-1].stamp+lastFrames {
		return picture.stamp
	}
	return slices.MinFunc(frames, func(a, b frame) int { return cmp.Compare(a.stamp, b.stamp) }).stamp
}

// appendSoundFrames appends the frames of a PES packet. Only AAC is split (ISO 14496-3, section 1.A.2.2).
func appendSoundFrames(frames []frame, f frame, data []byte) []frame {
	const headerSize = 7

	var packets mpeg4audio.ADTSPackets

	err := packets.Unmarshal(data)
	if err != nil {
		f.data = data
		return append(frames, f)
	}

	for _, packet := range packets {
		f.header = data[:headerSize]
		f.data = packet.AU
		data = data[headerSize+len(packet.AU):]
		frames = append(frames, f)

		f.startsPacket = false
		f.stamp += mpeg4audio.SamplesPerAccessUnit * time.Second / time.Duration(packet.SampleRate)
	}
	return frames
}
