// Package describe tells what a live stream carries: its tracks with their codecs, sizes and rates,
// and the encoder's name. It reads the headers of FLV, MPEG-TS and RTP. It decodes no media, and does
// no I/O.
package describe

import (
	"cmp"
	"hash/fnv"
	"slices"
	"strings"
	"unicode"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/mediaview"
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
type Media = mediaview.Media

// Track describes one track.
type Track = mediaview.Track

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
