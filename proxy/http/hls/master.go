package hls

import (
	"io"
	"io/fs"
	"net/url"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// The links of a master playlist name its stream, which keeps the renditions in step. An open file in this peer's own
// folder gets no links, so the peer remembers what that lists.
const (
	maxRenditions   = 1 << 14
	maxStaticMaster = 16 << 10 // bytes that are read
)

func (s *Server) noteStaticMaster(from *http1.Request, files fs.FS, name string) {
	file, err := files.Open(name)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()

	text, _ := io.ReadAll(io.LimitReader(file, maxStaticMaster)) // the viewer's own read reports an error
	if !m3u8.IsMaster(text) {
		return
	}

	master := lb.Stream{VHost: lb.DefaultVHost, App: ".static", Name: url.PathEscape(name)} // its path may have no app
	for line := range m3u8.Lines(string(text)) {
		uri, _ := line.Attribute("URI")
		if line.IsURI() {
			uri = line.Text
		}

		address, err := from.URL.Parse(uri)
		if err == nil && uri != "" && link.KindOf(address.Path) == link.Playlist {
			s.masters.Add(s.streams.StreamOf(from.For(address)), master)
		}
	}
}

// masterOf returns the stream of the master playlist for a viewer of a stream.
func (s *Server) masterOf(stream lb.Stream) lb.Stream {
	if master, isListed := s.masters.Get(stream); isListed {
		return master
	}

	return stream
}
