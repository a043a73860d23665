package tag

import (
	"slices"

	"srsx/proxy/media/codec"
)

// Codecs is a set of the codecs that only enhanced RTMP has.
type Codecs uint16

// AllCodecs has every codec.
const AllCodecs = ^Codecs(0)

// CodecsOf returns the set with one codec. It is empty for a codec of FLV 10.1, which every receiver knows.
func CodecsOf(name string) Codecs {
	i := slices.Index([]string{codec.H265, codec.H266, codec.AV1, codec.VP8, codec.VP9, codec.Opus, codec.FLAC, codec.AC3, codec.EAC3}, name)
	if i < 0 {
		return 0
	}
	return 1 << i
}

// Receiver says which tracks a player or a server takes. The zero value takes one track of each type.
type Receiver struct {
	Multitrack bool   // it takes further tracks
	Named      Codecs // a track with another codec reaches it only if there is no better one of that type
}

func (r Receiver) knows(codecs Codecs) bool { return codecs&^r.Named == 0 }

// Lineup lists the tracks of a stream, by ID. It never changes, so goroutines may share it.
type Lineup []member

type member struct {
	tagType, id uint8
	codecs      Codecs
}

// With returns a lineup that has the track of a part, and whether that is a new lineup.
func (l Lineup) With(p *Part) (next Lineup, isNew bool) {
	m := member{p.Type, p.Track, CodecsOf(p.Codec)}
	if p.Kind == Other || slices.Contains(l, m) {
		return l, false
	}

	next = slices.DeleteFunc(slices.Clone(l), func(old member) bool { return old.tagType == m.tagType && old.id == m.id })
	next = append(next, m)
	slices.SortFunc(next, func(a, b member) int { return int(a.id) - int(b.id) })
	return next, true
}

// Select returns a body with one part as a receiver must get it. ok is false if the receiver does not
// take that track. Other tags pass unchanged.
func (l Lineup) Select(to Receiver, tagType uint8, body []byte) (selected []byte, ok bool) {
	p := First(tagType, body)
	isDefault := p.Track == l.defaultTrack(to, tagType)
	canStay := !p.IsMultitrack() || (to.Multitrack && p.Track == 0)

	switch {
	case p.Type == 0:
		return body, true
	case !isDefault:
		return body, to.Multitrack && to.knows(CodecsOf(p.Codec))
	case canStay:
		return body, true
	default:
		selected = p.Plain()
		return selected, selected != nil
	}
}

// defaultTrack returns the first track of a type whose codec a receiver knows, or else 0.
func (l Lineup) defaultTrack(to Receiver, tagType uint8) uint8 {
	// Track 0 may be yet to come, and no other must take its place until then.
	first := slices.IndexFunc(l, func(m member) bool { return m.tagType == tagType })
	if first < 0 || l[first].id != 0 {
		return 0
	}

	for _, m := range l {
		if m.tagType == tagType && to.knows(m.codecs) {
			return m.id
		}
	}
	return 0
}
