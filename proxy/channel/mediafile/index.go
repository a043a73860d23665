package mediafile

import (
	"bytes"
	"io"
	"slices"
	"time"

	"srsx/proxy/media/aac"
)

// Limits of a file.
const (
	maxFrames     = 1_000_000  // of all tracks: over three hours at 30 pictures a second, with sound
	maxFrameSize  = 1<<24 - 16 // bytes: with its header, a frame must fit into an RTMP message
	maxConfigs    = 256        // different codec configurations of a track
	maxConfigSize = 1 << 16    // bytes
	maxGap        = 10 * time.Second
	maxRate       = 300 // pictures a second
)

// frame is the place and time of a picture or of a frame of sound.
type frame struct {
	offset int64         // of the codec's own data in the file
	at     time.Duration // decoding time
	delay  time.Duration // from decoding to presentation
	size   uint32
	config uint16 // its place in track.configs
	key    bool
}

func (f frame) shownAt() time.Duration { return f.at + f.delay }

// track is the picture or the sound of a file. The times of both tracks are on one clock.
type track struct {
	codec   string
	configs [][]byte // the content of sequence headers
	frames  []frame  // in decoding order

	lastDuration time.Duration // of the last frame; 0: unknown
	end          time.Duration // an edit list hides what comes later; 0: it hides nothing
}

// addConfig returns the place of a codec configuration, and adds it if it is new.
func (t *track) addConfig(codec string, config []byte) (uint16, error) {
	if t.codec != "" && t.codec != codec {
		return 0, encodeAll.because("the codec changes from %s to %s", t.codec, codec)
	}
	t.codec = codec
	known := slices.IndexFunc(t.configs, func(c []byte) bool { return bytes.Equal(c, config) })
	if known >= 0 {
		return uint16(known), nil
	}
	if len(t.configs) == maxConfigs {
		return 0, encodeAll.because("the %s track has more than %d configurations", codec, maxConfigs)
	}
	t.configs = append(t.configs, config)
	return uint16(len(t.configs) - 1), nil
}

// index is what the readers of FLV and MP4 find in a file.
type index struct {
	file         *io.SectionReader
	video, audio track
	counted      int64 // frames, including those that are not kept
	cutOff       bool
	warnings     []error

	// Set by prepare.
	period time.Duration // of one pass
	sound  aac.Config
}

// count checks that the file may have so many more frames.
func (x *index) count(frames uint32) error {
	x.counted += int64(frames)
	if x.counted > maxFrames {
		return shorten.because("it has more than %d frames", maxFrames)
	}
	return nil
}

// add appends a frame to a track, unless the frame is empty or the file ends before it does.
func (x *index) add(t *track, f frame) error {
	switch {
	case f.size > maxFrameSize:
		return encodeAll.because("a frame has %d bytes, and RTMP carries at most 16 MB", f.size)
	case f.offset < 0, f.offset > x.file.Size()-int64(f.size):
		x.cutOff = true
	case f.size > 0:
		t.frames = append(t.frames, f)
	}
	return nil
}

// readConfig returns the bytes of a codec configuration.
func (x *index) readConfig(offset, size int64) ([]byte, error) {
	if size > maxConfigSize {
		return nil, encodeAll.because("a codec configuration has %d bytes", size)
	}
	config := make([]byte, size)
	_, err := io.ReadFull(io.NewSectionReader(x.file, offset, size), config)
	return config, err
}

func (x *index) warn(err error) { x.warnings = append(x.warnings, err) }
