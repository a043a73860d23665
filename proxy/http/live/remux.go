package live

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"strings"

	"srsx/lb"
	"srsx/proxy/media/remux"
	"srsx/proxy/transport/http1"
)

// A vhost of SRS serves either FLV or MPEG-TS, and only the first beside HLS. So the peer converts.

// isRemuxed reports whether a request asks for FLV, although MPEG-TS is wanted.
func (b wanted) isRemuxed(request *http1.OriginRequest) bool {
	return b.ext == ".ts" && strings.HasSuffix(request.URL.Path, ".flv")
}

// relabel gives a live FLV response the type of MPEG-TS. A file or a redirect is not what the viewer has asked for,
// so it closes those.
func relabel(response *http1.Response) error {
	if response.Status >= http.StatusBadRequest {
		return nil
	}

	if !isEndless(response) {
		response.Close()
		return lb.ErrNotFound
	}

	response.Header.Set("Content-Type", "video/MP2T")

	return nil
}

// remuxReader reads an FLV body as MPEG-TS.
type remuxReader struct {
	flv     io.Reader
	body    remux.Body
	packets bytes.Buffer
	err     error // follows the packets
}

// Read implements [io.Reader].
func (r *remuxReader) Read(b []byte) (int, error) {
	for r.packets.Len() == 0 && r.err == nil && len(b) > 0 {
		n, readErr := r.flv.Read(b)
		packets, err := r.body.Append(r.packets.AvailableBuffer(), b[:n])

		r.packets.Write(packets)
		r.err = cmp.Or(err, readErr)
	}

	if r.packets.Len() == 0 {
		return 0, r.err
	}

	return r.packets.Read(b)
}
