package httpstream

import (
	"bytes"
	"slices"
	"strings"

	"srsx/proxy/transport/http1"
)

// At a discontinuity, VLC 3 restarts its MP4 demuxer without the initialization segment, and so ends. Without the tag
// it plays on, as long as the codecs stay the same.

// forVLC returns a handler that hides the discontinuities of fragmented MP4 from VLC 3.
func forVLC(r *http1.Request, next http1.Handler) http1.Handler {
	if !strings.HasSuffix(r.URL.Path, ".m3u8") || !strings.Contains(r.UserAgent(), "LibVLC/3.") {
		return next
	}

	return http1.HandlerFunc(func(w *http1.Writer) {
		r.Header.Del("Accept-Encoding")
		w.Editor = vlcEditor{next: w.Editor}
		next.Serve(w)
	})
}

type vlcEditor struct {
	next http1.Editor // may be nil
}

// Edit implements [http1.Editor].
func (e vlcEditor) Edit(w *http1.Writer, body []byte) []byte {
	const tag = "#EXT-X-DISCONTINUITY" // and its -SEQUENCE
	if bytes.Contains(body, []byte("#EXT-X-MAP:")) && bytes.Contains(body, []byte(tag)) {
		isTag := func(line []byte) bool { return bytes.HasPrefix(line, []byte(tag)) }
		body = bytes.Join(slices.DeleteFunc(slices.Collect(bytes.Lines(body)), isTag), nil)
		w.Header.Set("Cache-Control", "private, no-store") // other players need the tags
	}

	if e.next == nil {
		return body
	}

	return e.next.Edit(w, body)
}
