package clips

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
)

// tracks maps ffmpeg's options to a function that returns the encoded track.
var tracks sync.Map //nolint:gochecknoglobals // shared by all tests of a process

func pictureOptions(k Kind, size string) string {
	source := fmt.Sprintf("-f lavfi -i %s=s=%s:r=%d -pix_fmt yuv420p -threads 1", cmp.Or(k.picture, "testsrc2"), size, pictureRate)
	bFrames := 0
	if k.BFrames {
		bFrames = 2
	}
	params := fmt.Sprintf("keyint=%[1]d:min-keyint=%[1]d:scenecut=0:bframes=%d:qp=30", k.GOP/PictureTime, bFrames)
	if k.HEVC {
		return source + " -c:v libx265 -preset ultrafast -x265-params " + params + ":open-gop=0:info=0:log-level=error:pools=none"
	}
	return source + " -c:v libx264 -preset veryfast -x264-params " + params + k.x264
}

func soundOptions(k Kind) string {
	source := fmt.Sprintf("-f lavfi -i anoisesrc=r=%d:seed=%d -ac 2 -b:a 48k", sampleRate, 1+k.noise)
	if k.silent {
		source += " -af volume=0"
	}
	if k.Opus {
		return source + " -c:a libopus -compression_level 0"
	}
	return source + " -c:a aac -aac_coder fast"
}

func toneOptions(hertz int) string {
	return fmt.Sprintf("-f lavfi -i sine=%d:r=%d -ac 2 -b:a 24k -c:a aac -aac_coder fast", hertz, sampleRate)
}

// encode returns the one track that ffmpeg makes with the options. Its timestamps start at 0.
func encode(tb testing.TB, options string, length time.Duration) []Frame {
	tb.Helper()
	options = fmt.Sprintf("-nostdin -v error %s -t %g -f mpegts -", options, length.Seconds())
	once, _ := tracks.LoadOrStore(options, sync.OnceValues(func() ([]Frame, error) {
		var messages bytes.Buffer
		cmd := exec.Command("ffmpeg", strings.Fields(options)...) //nolint:noctx // other tests may wait for the same track
		cmd.Stderr = &messages
		ts, err := cmd.Output()
		if err != nil {
			return nil, fmt.Errorf("%w: %s", err, &messages)
		}
		return readTrack(ts)
	}))
	frames, err := once.(func() ([]Frame, error))() //nolint:errcheck // stored above
	if err != nil {
		tb.Fatalf("ffmpeg %s: %v", options, err)
	}
	return frames
}

// readTrack returns the frames of an MPEG-TS with one track.
func readTrack(ts []byte) (frames []Frame, err error) {
	reader := mpegts.Reader{R: bytes.NewReader(ts)}
	err = reader.Initialize()
	if err != nil {
		return nil, err
	}
	addPicture := func(k Kind) func(pts, dts int64, units [][]byte) error {
		return func(pts, dts int64, units [][]byte) error {
			key := slices.ContainsFunc(units, k.isParameterSet)
			frames = append(frames, Frame{Track: Picture, DTS: fromTicks(dts), PTS: fromTicks(pts), Key: key, Units: units})
			return nil
		}
	}
	addSound := func(samples int) func(int64, [][]byte) error {
		return func(_ int64, units [][]byte) error {
			for _, unit := range units {
				at := time.Duration(len(frames)*samples) * time.Second / sampleRate
				frames = append(frames, Frame{Track: Sound, DTS: at, PTS: at, Units: [][]byte{unit}})
			}
			return nil
		}
	}
	track := reader.Tracks()[0]
	switch track.Codec.(type) {
	case *codecs.H264:
		reader.OnDataH264(track, addPicture(Kind{}))
	case *codecs.H265:
		reader.OnDataH265(track, addPicture(Kind{HEVC: true}))
	case *codecs.Opus:
		reader.OnDataOpus(track, addSound(960))
	default:
		reader.OnDataMPEG4Audio(track, addSound(1024))
	}
	for err == nil {
		err = reader.Read()
	}
	if !errors.Is(err, io.EOF) {
		return nil, err
	}
	start := frames[0].DTS
	for i, f := range frames {
		frames[i] = f.shifted(-start)
	}
	return frames, nil
}

// isParameterSet reports whether a NAL unit is a VPS, SPS or PPS (H.264 table 7-1, H.265 table 7-1).
func (k Kind) isParameterSet(unit []byte) bool {
	if k.HEVC {
		return hevcType(unit) >= 32 && hevcType(unit) <= 34
	}
	return unit[0]&0x1f == 7 || unit[0]&0x1f == 8
}

func hevcType(unit []byte) byte { return unit[0] >> 1 & 0x3f }
