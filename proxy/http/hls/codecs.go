package hls

import (
	"io"
	"net/http"

	"srsx/proxy/media/describe"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// OnlyCodec returns a name by RFC 6381 if the newest segment of an edge's playlist is MPEG-TS with only H.264 or only
// AAC, and otherwise "". The profile is one that all players accept. They read the true one from the media.
func (s *Server) OnlyCodec(from *http1.Request, playlist []byte) string {
	segments := m3u8.Parse(string(playlist)).Segments
	if len(segments) == 0 || !s.streams.HasCache {
		return ""
	}

	address, err := from.URL.Parse(segments[len(segments)-1].URI)
	if err != nil {
		return ""
	}

	file, err := s.streams.Route(from.For(address), false)
	if err != nil || !file.Hinted {
		return ""
	}

	r := s.newRequest(s.gate.OwnViewer(file)) // it admits no viewer, and leaves the segment in the cache
	r.resource = newResource(r)

	found := r.lookUpVariant()
	defer found.item.Release()

	if found.err != nil || found.status != http.StatusOK {
		return ""
	}

	return map[string]string{describe.H264: "avc1.42e01e", describe.AAC: "mp4a.40.2"}[onlyCodec(found.item.NewReader(r.Context()))]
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
