package splice

import (
	"slices"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

// WithParameterSets returns the data of a key frame of H.264 or H.265, with the parameter sets of its
// header in front of the picture. ffmpeg's parser, and with it a recording by "-c copy", sees a new
// header only there. A frame that has them, or that is of another form, is returned as it is.
func WithParameterSets(frame, header Message) []byte {
	picture := tag.First(frame.Type, frame.Data)
	config := tag.First(header.Type, header.Data)
	if picture.Codec != config.Codec || picture.IsBatched() || hasParameterSets(frame) {
		return frame.Data
	}

	sets, lengthSize := codec.ParameterSets(config.Codec, config.Data)
	if lengthSize != codec.LengthSize {
		return frame.Data
	}

	var inserted []byte
	for _, set := range sets {
		inserted = codec.AppendUnit(inserted, set)
	}

	for first := range codec.Units(picture.Data) {
		at := picture.Offset
		if codec.UnitOf(picture.Codec, first) == codec.Delimiter { // it must stay first
			at += codec.LengthSize + len(first)
		}
		return slices.Concat(frame.Data[:at], inserted, frame.Data[at:])
	}
	return frame.Data
}

// hasParameterSets reports whether a key frame in FLV repeats what the codec's header says.
func hasParameterSets(m Message) bool {
	p := tag.First(m.Type, m.Data)
	return codec.HasSPS(p.Codec, p.Data)
}
