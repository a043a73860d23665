package cached

import (
	"io"
	"net/http"

	"srsx/proxy/http/hls/route"
	"srsx/proxy/media/describe"
)

// OnlyCodec returns the codec of a segment in MPEG-TS that lacks sound or pictures, and otherwise "". It admits
// no viewer, and leaves the segment in the cache.
func (s *Server) OnlyCodec(file route.File) string {
	r := &request{Viewer: s.Gate.Anonymous(file), server: s}
	r.resource = newResource(r)

	found := r.lookUpVariant()
	defer found.item.Release()

	if found.err != nil || found.status != http.StatusOK {
		return ""
	}

	return onlyCodec(found.item.NewReader(r.Context()))
}

// onlyCodec goes by the frames, because SRS may announce a track that has none.
func onlyCodec(segment io.Reader) string {
	const packetSize = 188

	var reader describe.Reader
	seen := make(map[bool]bool) // by Frame.IsVideo
	packets := make([]byte, 64*packetSize)

	for n := len(packets); n == len(packets) && len(seen) < 2; {
		n, _ = io.ReadFull(segment, packets)
		reader.TS(packets[:n-n%packetSize], func(f describe.Frame) { seen[f.IsVideo] = true })
	}

	for _, track := range reader.Media().Tracks {
		if len(seen) == 1 && seen[track.Kind == describe.Video] {
			return track.Codec
		}
	}

	return ""
}
