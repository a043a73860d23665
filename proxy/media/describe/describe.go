// Package describe tells what a live stream carries: its tracks with their codecs, sizes and rates,
// and the encoder's name. It reads the headers of FLV, MPEG-TS and RTP. It decodes no media, and does
// no I/O.
package describe

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
	"unicode"

	"srsx/proxy/media/codec"
)

// Kinds of tracks.
const (
	Video = "video"
	Audio = "audio"
)

// Common values of [Track.Codec]. Package codec has the others.
const (
	H264 = codec.H264
	AAC  = codec.AAC
	Opus = codec.Opus
)

// Media describes a stream.
type Media struct {
	Tracks  []Track `json:"tracks,omitempty"`  // video first, then by ID
	Encoder string  `json:"encoder,omitempty"` // what the encoder calls itself
}

// Track describes one track. A zero value means that the stream does not tell, or not yet. Rates
// cover the last 4 to 12 seconds of media time, so a slow network does not change them.
type Track struct {
	Kind    string `json:"kind"` // Video or Audio
	ID      int    `json:"id"`   // multitrack ID, PID, or the position among the RTP sources
	Codec   string `json:"codec,omitempty"`
	Profile string `json:"profile,omitempty"`
	BitRate int    `json:"bits_per_second,omitempty"`

	Width     int     `json:"width,omitempty"`
	Height    int     `json:"height,omitempty"`
	FrameRate float64 `json:"frames_per_second,omitempty"`
	// KeyFrameInterval is the longest recent distance between key frames, in seconds.
	KeyFrameInterval float64 `json:"key_frame_interval_seconds,omitempty"`
	BFrames          bool    `json:"b_frames,omitempty"` // frames were sent in another order than they are shown

	SampleRate int `json:"sample_rate,omitempty"` // Hz
	Channels   int `json:"channels,omitempty"`
}

// First returns the first track of a kind.
func (m Media) First(kind string) (Track, bool) {
	for _, t := range m.Tracks {
		if t.Kind == kind {
			return t, true
		}
	}
	return Track{}, false
}

// BitRate returns the sum of all tracks, in bit/s.
func (m Media) BitRate() (sum int) {
	for _, t := range m.Tracks {
		sum += t.BitRate
	}
	return sum
}

// String lists the tracks, as in "H.264 1280x720 30 fps, AAC 48 kHz stereo".
func (m Media) String() string {
	var tracks []string
	for _, t := range m.Tracks {
		tracks = append(tracks, t.String())
	}
	return strings.Join(tracks, ", ")
}

// String returns the codec and what is known of the picture or the sound.
func (t Track) String() string {
	words := []string{cmp.Or(t.Codec, t.Kind)}
	if t.Width > 0 {
		words = append(words, fmt.Sprintf("%dx%d", t.Width, t.Height))
	}
	if t.FrameRate > 0 {
		words = append(words, fmt.Sprintf("%g fps", t.FrameRate))
	}
	if t.SampleRate > 0 {
		words = append(words, fmt.Sprintf("%g kHz", float64(t.SampleRate)/1000))
	}
	switch t.Channels {
	case 0:
	case 1:
		words = append(words, "mono")
	case 2:
		words = append(words, "stereo")
	default:
		words = append(words, fmt.Sprintf("%d channels", t.Channels))
	}
	return strings.Join(words, " ")
}

// Limits of a [Reader].
const (
	MaxTracks = 16 // further tracks are ignored
	maxName   = 80 // bytes of the encoder's name
)

// Reader gathers the description of one stream in one format. It keeps no reference to its input,
// and allocates only for a new track or header. The zero value is ready. It is not safe for
// concurrent use, and must not be copied after its first use.
type Reader struct {
	tracks  []track
	room    [2]track // for the usual tracks, which saves each frame a cache miss
	encoder string
	ts      *tsState  // nil for other formats
	rtp     *rtpState // the same
}

// track is what a [Reader] knows of one track.
type track struct {
	codec.Format
	meter   meter
	id      uint32
	sum     uint16 // of the last header, which streams repeat
	isVideo bool
}

// Media returns what is known so far.
func (r *Reader) Media() Media {
	m := Media{Encoder: r.encoder}
	for i := range r.tracks {
		m.Tracks = append(m.Tracks, r.tracks[i].describe())
	}
	slices.SortFunc(m.Tracks, func(a, b Track) int {
		return cmp.Or(cmp.Compare(b.Kind, a.Kind), cmp.Compare(a.ID, b.ID))
	})
	return m
}

func (t *track) describe() Track {
	d := Track{Kind: Audio, ID: int(t.id), Codec: t.Codec, Profile: t.ProfileName(), BitRate: t.meter.bitRate()}
	if !t.isVideo {
		d.SampleRate = int(t.SampleRate)
		d.Channels = int(t.Channels)
		return d
	}
	d.Kind = Video
	d.Width = int(t.Width)
	d.Height = int(t.Height)
	d.FrameRate = t.meter.frameRate()
	d.KeyFrameInterval = t.meter.keyFrameInterval()
	d.BFrames = t.meter.reordered
	return d
}

// track finds or adds a track. It returns nil beyond [MaxTracks]. The next call may move the track.
func (r *Reader) track(isVideo bool, id uint32) *track { //nolint:revive // the flag is a part of the key
	for i := range r.tracks {
		if t := &r.tracks[i]; t.id == id && t.isVideo == isVideo {
			return t
		}
	}
	if len(r.tracks) == MaxTracks {
		return nil
	}
	if r.tracks == nil {
		r.tracks = r.room[:0]
	}
	r.tracks = append(r.tracks, track{id: id, isVideo: isVideo})
	return &r.tracks[len(r.tracks)-1]
}

// Frame is the start of a picture or of some sound.
type Frame struct {
	IsVideo bool
	At      uint32 // its timestamp in ms, which wraps around
}

// isFirst reports whether no track of its kind came before t.
func (r *Reader) isFirst(t *track) bool {
	for i := range r.tracks {
		if r.tracks[i].isVideo == t.isVideo {
			return &r.tracks[i] == t
		}
	}
	return false
}

// setCodec forgets what the headers of another codec said.
func (t *track) setCodec(name string) {
	if t.Codec != name {
		t.Format = codec.Format{Codec: name}
		t.sum = 0
		t.meter = meter{}
	}
}

// noteHeader records a header, and reports whether it differs from the last one.
func (t *track) noteHeader(header []byte) (isNew bool) {
	hash := fnv.New32a() // unlike CRC-32, it lets the header stay on the stack
	_, _ = hash.Write(header[:min(len(header), codec.MaxHeader)])
	if uint16(hash.Sum32()) == t.sum {
		return false
	}

	t.sum = uint16(hash.Sum32())
	t.meter.reordered = false
	return true
}

// SetEncoder sets the encoder's name from outside the media, such as a User-Agent. A name that the
// media brings later replaces it. Characters that a terminal would not print are dropped.
func (r *Reader) SetEncoder(name string) {
	name = strings.ToValidUTF8(name[:min(len(name), maxName)], "")
	name = strings.Map(func(c rune) rune {
		if unicode.IsPrint(c) {
			return c
		}
		return -1
	}, name)
	name = strings.TrimSpace(name)
	if name != "" && name != r.encoder {
		r.encoder = strings.Clone(name)
	}
}
