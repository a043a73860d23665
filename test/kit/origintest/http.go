package origintest

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"net"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"srsx/test/kit/mediatest"
)

// The HLS of the origin: segments of one second, the last few listed.
const (
	segmentTime    = time.Second
	playlistLength = 4
	packetSize     = 188 // bytes: MPEG-TS
)

func (o *Origin) serveHTTP(r *run, ln net.Listener) { serve(r, ln, http.HandlerFunc(o.media)) }
func (o *Origin) serveAPI(r *run, ln net.Listener)  { serve(r, ln, http.HandlerFunc(o.api)) }

func serve(r *run, ln net.Listener, h http.Handler) {
	server := &http.Server{
		Handler:           h,
		ReadHeaderTimeout: 30 * time.Second,
		ConnState: func(c net.Conn, s http.ConnState) {
			switch s { //nolint:exhaustive // only the ends of a connection's life matter
			case http.StateNew:
				r.track(c)
			case http.StateClosed, http.StateHijacked:
				r.mu.Lock()
				delete(r.conns, c)
				r.mu.Unlock()
			}
		},
		BaseContext: func(net.Listener) context.Context { return context.Background() },
	}
	_ = server.Serve(ln) // ends when Kill closes the listener
}

// media imitates the HTTP server of SRS.
func (o *Origin) media(w http.ResponseWriter, r *http.Request) {
	kind := "http"
	if r.URL.Path == "/api/v1/versions" { // a peer's own question, not a viewer's
		kind = "version"
	}
	o.saw(Seen{Kind: kind, Remote: r.RemoteAddr, Request: r.Clone(context.WithoutCancel(r.Context()))})
	if script := o.behaviour().HTTP; script != nil && script(w, r) {
		return
	}
	w.Header().Set("Connection", "Close")
	w.Header().Set("Server", "SRS/"+Version)
	key, ext := splitPath(r.URL.Path)
	switch ext {
	case ".flv":
		o.live(w, r, key, flvType)
	case ".mp3":
		kind := "audio/mp3"
		if o.config.Exact {
			kind = "audio/mpeg"
		}
		o.live(w, r, key, kind)
	case ".aac":
		o.live(w, r, key, "audio/x-aac")
	case ".ts":
		if stream, n, ok := segmentOf(key); ok && o.hub.writes(stream) {
			w.Header().Set("Content-Type", "video/MP2T")
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(string(Segment(stream, n))))
			return
		}
		o.live(w, r, key, "video/MP2T")
	case ".m3u8":
		o.playlist(w, r, key)
	default:
		if r.URL.Path == "/api/v1/versions" {
			o.api(w, r)
			return
		}
		http.NotFound(w, r)
	}
}

// splitPath turns /live/a.flv into live/a and .flv.
func splitPath(p string) (key, ext string) {
	ext = path.Ext(p)
	return strings.Trim(strings.TrimSuffix(p, ext), "/"), ext
}

// segmentOf reads live/a-12 as segment 12 of live/a.
func segmentOf(key string) (stream string, n int, ok bool) {
	stream, number, found := strings.CutLast(key, "-")
	if !found {
		return "", 0, false
	}
	n, err := strconv.Atoi(number)
	return stream, n, err == nil
}

const flvType = "video/x-flv"

// live sends a published stream as FLV or, for any other type, as numbered packets like those of
// [Segment]. An unpublished stream gets 404, unless the origin is exact.
func (o *Origin) live(w http.ResponseWriter, r *http.Request, key, kind string) {
	if !o.config.Exact && !o.Publishing(key) {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", kind)
	if r.Method == http.MethodHead {
		return
	}
	sub := o.hub.play(o.httpName(key, path.Ext(r.URL.Path)))
	defer sub.leave()
	control := http.NewResponseController(w)
	var ended <-chan struct{}
	if o.config.EndBodies {
		ended = sub.ended
	}
	retime := o.playerClock()
	tracks := byte(flvAudio | flvVideo)
	if o.config.Exact {
		tracks = guessTracks(sub.cached)
	}
	var out []byte
	if kind == flvType {
		out = mediatest.FLVHeader()
		out[4] = tracks
	}
	for n := uint32(0); ; n++ {
		select {
		case <-r.Context().Done():
			return
		case <-ended:
			panic(http.ErrAbortHandler)
		case t, ok := <-sub.tags:
			if !ok {
				return
			}
			if trackOf(t)&^tracks != 0 {
				continue // the header does not name this track
			}
			if kind == flvType {
				out = mediatest.AppendTag(out, retime(t))
			} else {
				out = append(out, packet(key, n)...)
			}
		}
		if _, err := w.Write(out); err != nil {
			return
		}
		if err := control.Flush(); err != nil {
			return
		}
		out = out[:0]
	}
}

// The flags of an FLV header.
const (
	flvVideo = 1
	flvAudio = 4
)

func trackOf(t mediatest.Tag) byte {
	switch t.Type {
	case mediatest.TypeVideo:
		return flvVideo
	case mediatest.TypeAudio:
		return flvAudio
	default:
		return 0
	}
}

// guessTracks returns the flags that SRS derives from a viewer's first tags. Sequence headers count
// only if there are no frames.
func guessTracks(first []mediatest.Tag) byte {
	var frames, headers byte
	for _, t := range first {
		if t.Header() {
			headers |= trackOf(t)
		} else {
			frames |= trackOf(t)
		}
	}
	return cmp.Or(frames, headers, flvAudio|flvVideo)
}

// packet is one synthetic TS packet of a stream.
func packet(stream string, n uint32) []byte {
	p := make([]byte, packetSize)
	p[0] = 0x47
	binary.BigEndian.PutUint32(p[4:], n)
	copy(p[8:], stream)
	return p
}

// Segment returns the bytes of one HLS segment.
func Segment(stream string, n int) []byte {
	var b []byte
	for i := range 100 {
		b = append(b, packet(stream, uint32(n*100+i))...)
	}
	return b
}

// playlist serves a master playlist if hls_ctx is missing or unknown to this incarnation, and a
// media playlist otherwise.
func (o *Origin) playlist(w http.ResponseWriter, r *http.Request, key string) {
	if !o.hub.writes(key) {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/vnd.apple.mpegurl")
	viewer := r.URL.Query().Get("hls_ctx")
	if viewer == "" || !o.hub.knows(viewer) {
		query := ""
		if viewer == "" {
			query = r.URL.RawQuery // SRS drops the rest of a query that has an hls_ctx
			h := fnv.New32a()
			_, _ = fmt.Fprintf(h, "%s %d", o.Service(), time.Now().UnixNano())
			viewer = fmt.Sprintf("y%07d", h.Sum32()%10000000)
		}
		o.hub.adopt(viewer)
		query = strings.TrimSuffix("hls_ctx="+viewer+"&"+query, "&")
		_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,AVERAGE-BANDWIDTH=1\n%s?%s\n", r.URL.Path, query)
		return
	}
	now := int(time.Now().Unix() % 1000000)
	first := now - playlistLength
	_, _ = fmt.Fprintf(w, "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-TARGETDURATION:2\n", first)
	for n := first; n < now; n++ {
		_, _ = fmt.Fprintf(w, "#EXTINF:%.3f, no desc\n%s-%d.ts?hls_ctx=%s\n", segmentTime.Seconds(), path.Base(key), n, viewer)
	}
}
