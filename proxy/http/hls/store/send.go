package store

import (
	"io"
	"net/http"
	"strings"

	"srsx/proxy/transport/http1"
)

// Send answers a request with a body, or with a range of it. w has the header already.
func Send(w *http1.Writer, r *http1.Request, item *Item) error {
	body := bodyReader{r.Context(), item}
	size := item.Size()
	switch {
	case size < 0 && w.HasBody():
		return w.Copy(item.NewReader(r.Context()))
	case size < 0, !isConditional(r.Header):
		w.Length = size
		return body.send(w, 0, size)
	}

	modified, _ := http.ParseTime(w.Header.Get("Last-Modified"))
	out := &rangeWriter{ResponseWriter: w.Standard(), to: w, body: body, section: item.NewReader(r.Context())}
	http.ServeContent(out, r.Request, "", modified, out.section)
	return out.err
}

// isConditional reports whether a request has a range or a precondition.
func isConditional(h http.Header) bool {
	for name := range h {
		if name == "Range" || strings.HasPrefix(name, "If-") {
			return true
		}
	}
	return false
}

// rangeWriter lets [http.ServeContent] use [bodyReader.send]. FFmpeg requests each segment as a range.
type rangeWriter struct {
	http.ResponseWriter

	to      *http1.Writer
	body    bodyReader
	section *io.SectionReader // of body
	err     error             // ServeContent drops it
}

func (w *rangeWriter) ReadFrom(from io.Reader) (int64, error) {
	if part, ok := from.(*io.LimitedReader); ok && part.R == w.section {
		start, _ := w.section.Seek(0, io.SeekCurrent) // cannot fail
		w.err = w.body.send(w.to, start, start+part.N)
		return part.N, w.err
	}
	return io.Copy(w.ResponseWriter, from)
}

// send sends the bytes from start up to end, which may still be arriving.
func (r bodyReader) send(w *http1.Writer, start, end int64) error {
	for start < end && w.HasBody() {
		written, err := r.item.await(r.ctx, start)
		if err != nil {
			return err
		}

		next := min(written.size, end)
		if written.file != nil {
			err = w.SendFile(http1.File{File: written.file, IsInMemory: r.item.cache.Dir == ""}, start, next-start)
		} else {
			err = w.Send(written.heap[start:next])
		}
		if err != nil {
			return err
		}

		start = next
	}
	return nil
}
