package judge

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/proxy/media/flv"
)

// frame is a picture or a frame of sound in a file.
type frame struct {
	dts, pts time.Duration
	offset   int // in the file
	size     int // bytes
	// sum is the checksum of the decoded picture. For sound it is that of the coded frame, because
	// decoded AAC depends on where the decoder started. It is empty if the frame did not decode.
	sum string
}

// track holds frames in the order of the file.
type track struct {
	codec  string
	frames []frame
}

// media is a decoded file.
type media struct{ picture, sound track }

// probed is ffprobe's list of the packets that it read, and of the frames that it decoded from them.
type probed struct {
	Streams []struct {
		Index int    `json:"index"`
		Type  string `json:"codec_type"`
		Codec string `json:"codec_name"`
	} `json:"streams"`
	Entries []struct {
		Type   string   `json:"type"` // packet or frame
		Stream int      `json:"stream_index"`
		PTS    float64  `json:"pts_time,string"`
		DTS    *float64 `json:"dts_time,string"` // nil for a second picture in one PES packet
		Size   int      `json:"size,string"`
		Flags  string   `json:"flags"`   // with D, the edit list of an MP4 hides the packet
		Offset string   `json:"pos"`     // only the first frame of a PES packet has one
		From   string   `json:"pkt_pos"` // of a decoded frame: the Offset of its packet
	} `json:"packets_and_frames"`
}

// decode runs two programs: ffprobe knows offsets and the original timestamps, and ffmpeg the checksums.
func decode(tb testing.TB, data []byte) media {
	tb.Helper()
	file := filepath.Join(tb.TempDir(), "media")
	if err := os.WriteFile(file, forFFprobe(data), 0o600); err != nil {
		tb.Fatal(err)
	}
	input := []string{"-v", "quiet", "-threads", "1", "-analyzeduration", "30M", "-probesize", "30M", "-i", file}
	list := run(tb, "ffprobe", input, "-of json=compact=1 -show_entries "+
		"stream=index,codec_type,codec_name:packet=stream_index,pts_time,dts_time,size,pos,flags:frame=stream_index,pts_time,pkt_pos")
	var p probed
	if err := json.Unmarshal(list, &p); err != nil {
		tb.Fatalf("read the output of ffprobe: %v", err)
	}
	picture, pictureStream, pictureOrder := p.track("video")
	sound, soundStream, soundOrder := p.track("audio")

	var outputs []string
	if len(pictureOrder) > 0 {
		outputs = append(outputs, "-map 0:"+pictureStream+" -fps_mode passthrough -autoscale 0")
	}
	if len(soundOrder) > 0 {
		outputs = append(outputs, "-map 0:"+soundStream+" -c:a copy")
	}
	if len(soundOrder) > 0 && sound.codec == "aac" {
		outputs = append(outputs, "-bsf:a aac_adtstoasc") // MPEG-TS has a header that FLV lacks
	}
	if len(outputs) == 0 {
		return media{picture: picture, sound: sound}
	}
	sums := checksums(run(tb, "ffmpeg", input, "-nostdin -threads 1 -filter_threads 1 -max_muxing_queue_size 99999 "+strings.Join(outputs, " ")+" -f framecrc -"))
	for n, i := range pictureOrder {
		if i >= 0 && n < len(sums["video"]) {
			picture.frames[i].sum = sums["video"][n]
		}
	}
	for _, i := range soundOrder {
		if i >= 0 && i < len(sums["audio"]) {
			sound.frames[i].sum = sums["audio"][i]
		}
	}
	return media{picture: picture, sound: sound}
}

// forFFprobe returns a copy of a recording without two things in FLV that ffprobe cannot read:
//   - Tags that are stamped up to 1 s below zero. MediaMTX stamps its first key frame so if the sound began a
//     little later. RTMP's clock wraps (RTMP 1.0, section 4), but ffprobe reads a step of 49 days.
//   - Data tags. ffprobe 5.1 crashes if the first one that is no metadata comes late.
func forFFprobe(data []byte) []byte {
	const (
		dataType     = 18
		reservedType = 31 // readers skip it
	)

	data = bytes.Clone(data)
	var tags flv.Splitter
	for rest := data; ; {
		m, size, err := tags.Split(rest)
		if err != nil || size == 0 {
			return data
		}
		if m.Type != flv.Preamble && m.Timestamp > math.MaxUint32-1000 {
			flv.SetTime(rest, 0)
		}
		if rest[0] == dataType {
			rest[0] = reservedType
		}
		rest = rest[size:]
	}
}

// run returns a program's output. Damaged media may end it with an error, and what is missing from
// the output then counts as undecodable.
func run(tb testing.TB, program string, input []string, options string) []byte {
	tb.Helper()

	path, err := exec.LookPath(program)
	if err != nil {
		tb.Fatalf("%v (make deps installs it)", err)
	}

	// Other shows still run, and must get the CPU first.
	output, err := exec.CommandContext(tb.Context(), "nice", slices.Concat([]string{path}, input, strings.Fields(options))...).Output()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		tb.Fatalf("run %s: %v", program, err)
	}
	return output
}

// track returns the first stream of a type, with its index. order has an entry for each decoded
// frame: its index in the track, or -1 if it belongs to no packet.
func (p *probed) track(kind string) (t track, index string, order []int) {
	stream := -1
	for _, s := range slices.Backward(p.Streams) {
		if s.Type == kind {
			stream = s.Index
			t.codec = s.Codec
		}
	}
	offset := 0
	var dts time.Duration
	hasEnded := false                    // the edit list of SRS can end before the last B-frames
	undecoded := make(map[float64][]int) // packets by PTS
	for _, e := range p.Entries {
		waiting := undecoded[e.PTS]
		exact := slices.IndexFunc(waiting, func(i int) bool { return strconv.Itoa(t.frames[i].offset) == e.From })

		switch {
		case e.Stream != stream:
		case e.Type == "packet" && (hasEnded || (e.PTS > 0 && strings.Contains(e.Flags, "D"))):
			hasEnded = true
		case e.Type == "packet":
			if n, err := strconv.Atoi(e.Offset); err == nil {
				offset = n
			}
			if e.DTS != nil {
				dts = seconds(*e.DTS)
			}
			undecoded[e.PTS] = append(waiting, len(t.frames))
			t.frames = append(t.frames, frame{dts: dts, pts: seconds(e.PTS), offset: offset, size: e.Size})
		case len(waiting) == 0:
			order = append(order, -1)
		case exact >= 0: // a decoder may reorder two pictures with the same PTS
			order = append(order, waiting[exact])
			undecoded[e.PTS] = slices.Delete(waiting, exact, exact+1)
		default:
			// A packet that did not decode stays in the list, and its timestamp may come again.
			recent := max(0, slices.IndexFunc(waiting, func(i int) bool { return len(t.frames)-i <= decoderDelay }))
			order = append(order, waiting[recent])
			undecoded[e.PTS] = waiting[recent+1:]
		}
	}
	return t, strconv.Itoa(stream), order
}

// decoderDelay is the most frames that a decoder of H.264 or H.265 holds back.
const decoderDelay = 17

// seconds reads a timestamp. MPEG-TS writes one below zero as one just before its clock wraps.
func seconds(s float64) time.Duration {
	const clockWrap = (1 << 33) / 90_000.0
	if s > clockWrap-1 && s < clockWrap {
		s -= clockWrap
	}
	return time.Duration(s * float64(time.Second))
}

// checksums reads ffmpeg's format framecrc, and returns size and checksum of each frame by the type
// of its stream.
func checksums(framecrc []byte) map[string][]string {
	types := make(map[string]string) // by stream
	sums := make(map[string][]string)
	for line := range bytes.Lines(framecrc) {
		fields := strings.FieldsFunc(string(line), func(r rune) bool { return strings.ContainsRune(" ,:\n", r) })
		switch {
		case len(fields) == 3 && fields[0] == "#media_type":
			types[fields[1]] = fields[2]
		case len(fields) >= 6 && line[0] != '#':
			kind := types[fields[0]]
			sums[kind] = append(sums[kind], fields[4]+" "+fields[5])
		}
	}
	return sums
}
