package store

import (
	"io"
	"net/http"
	"strings"

	"srsx/proxy/transport/http1"
)

// Send answers a request with a body, or with a range of it. w has the header already.
func Send(w *http1.Writer, r *http1.Request, item *Item) error {
	body := item.NewReader(r.Context())
	size := item.Size()
	switch {
	case size < 0 && w.HasBody():
		return w.Copy(body)
	case size < 0, !isConditional(r.Header):
		w.Length = size
		return SendBody(w, body, size)
	}

	modified, _ := http.ParseTime(w.Header.Get("Last-Modified"))
	out := &rangeWriter{ResponseWriter: w.Standard(), to: w, body: body}
	http.ServeContent(out, r.Request, "", modified, body)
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

// rangeWriter lets [http.ServeContent] use SendBody. FFmpeg requests each segment as a range.
type rangeWriter struct {
	http.ResponseWriter

	to   *http1.Writer
	body *BodyReader
	err  error // ServeContent drops it
}

func (w *rangeWriter) ReadFrom(from io.Reader) (int64, error) {
	if part, ok := from.(*io.LimitedReader); ok && part.R == w.body {
		w.err = SendBody(w.to, w.body, part.N)
		return part.N, w.err
	}
	return io.Copy(w.ResponseWriter, from)
}

// SendBody sends size bytes of a cached body, which may still be arriving.
func SendBody(w *http1.Writer, body *BodyReader, size int64) error {
	for size > 0 && w.HasBody() {
		piece, err := body.Next(size)
		if err != nil {
			return err
		}

		size -= piece.Size
		if piece.File != nil {
			err = w.SendFile(piece.File, piece.Offset, piece.Size)
		} else {
			_, err = w.Write(piece.Bytes)
			if err == nil && size > 0 {
				err = w.Flush()
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}
