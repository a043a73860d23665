package hls

import (
	"srsx/proxy/media/describe"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// Segments are those of a playlist that an edge has sent to a viewer.
type Segments struct {
	server *Server
	from   *http1.Request
}

// SegmentsOf returns the segments of a request's playlist.
func (s *Server) SegmentsOf(from *http1.Request) Segments { return Segments{s, from} }

// OnlyCodec returns a name by RFC 6381 if the newest segment is MPEG-TS with only H.264 or only AAC, and
// otherwise "". The profile is one that all players accept. They read the true one from the media.
func (s Segments) OnlyCodec(playlist []byte) string {
	segments := m3u8.Parse(string(playlist)).Segments
	if len(segments) == 0 || s.server.cached == nil {
		return ""
	}

	link, err := s.from.URL.Parse(segments[len(segments)-1].URI)
	if err != nil {
		return ""
	}

	request := &http1.Request{Request: s.from.WithContext(s.from.Context()), Client: s.from.Client}
	request.URL = link

	file, err := s.server.streams.Route(request)
	if err != nil || !file.Hinted {
		return ""
	}

	return map[string]string{describe.H264: "avc1.42e01e", describe.AAC: "mp4a.40.2"}[s.server.cached.OnlyCodec(file)]
}
