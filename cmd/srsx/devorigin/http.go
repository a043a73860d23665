package devorigin

import (
	"bytes"
	"context"
	"net/http"
	"path"
	"strconv"
	"strings"
	"time"

	"srsx/proxy/edge"
	"srsx/proxy/media/remux"
)

// ServeHTTP serves FLV, TS and HLS.
func (o *Origin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ext := path.Ext(r.URL.Path)
	name := strings.Trim(strings.TrimSuffix(r.URL.Path, ext), "/")
	switch published := o.hub.Published(name); {
	case ext == ".flv" && published:
		w.Header().Set("Content-Type", "video/x-flv")
		o.serveLive(w, r, name, edge.FLV{}.Header, edge.FLV{}.Append)
	case ext == ".ts" && published:
		w.Header().Set("Content-Type", "video/MP2T")
		o.serveLive(w, r, name, nil, new(remux.Muxer).Append)
	case ext == ".m3u8" && published:
		o.servePlaylist(w, r, name)
	case ext == ".ts":
		o.serveSegment(w, r, name)
	default:
		http.NotFound(w, r)
	}
}

// serveLive writes a header, unless that is nil, and then the stream, with one write for each batch of messages.
func (o *Origin) serveLive(
	w http.ResponseWriter, r *http.Request, name string,
	header func(edge.Tracks) []byte, encode func([]byte, edge.Message) []byte,
) {
	if r.Method == http.MethodHead {
		return
	}
	v := o.hub.Play(name)
	defer v.Close()
	var head []byte
	if header != nil {
		_ = http.NewResponseController(w).Flush() // the next write fails too
		tracks, err := v.Tracks(r.Context())
		if err != nil {
			return
		}
		head = header(tracks)
	}
	for out, control := head, http.NewResponseController(w); ; {
		_ = control.SetWriteDeadline(time.Now().Add(o.timeouts.write))
		if _, err := w.Write(out); err != nil || control.Flush() != nil {
			return
		}
		_ = control.SetWriteDeadline(time.Time{}) // the body may end after a long pause
		batch, err := v.Next(r.Context())
		if err != nil {
			return
		}
		out = out[:0]
		for _, m := range batch {
			out = encode(out, m)
		}
	}
}

func (o *Origin) servePlaylist(w http.ResponseWriter, r *http.Request, name string) {
	ctx, cancel := context.WithTimeout(r.Context(), firstSegmentTimeout)
	defer cancel()
	s := o.segmenterOf(ctx, name)
	select {
	case <-s.ready:
		w.Header().Set("Content-Type", "application/vnd.apple.mpegurl")
		w.Header().Set("Cache-Control", "no-cache")
		_, _ = w.Write(playlist(path.Base(name), s.window()))
	case <-ctx.Done():
		http.Error(w, "no segment yet", http.StatusServiceUnavailable)
	}
}

// serveSegment serves "app/stream-number".
func (o *Origin) serveSegment(w http.ResponseWriter, r *http.Request, name string) {
	stream := name[:max(0, strings.LastIndexByte(name, '-'))]
	o.mu.Lock()
	s := o.hls[stream]
	o.mu.Unlock()
	if s != nil {
		for _, p := range s.window() {
			if name == stream+"-"+strconv.Itoa(p.number) {
				w.Header().Set("Content-Type", "video/MP2T")
				http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(p.body))
				return
			}
		}
	}
	http.NotFound(w, r)
}
