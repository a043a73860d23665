package fetch

import (
	"compress/gzip"
	"io"
	"net/url"
	"strings"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// playlistBody returns a playlist's body. It decompresses gzip, which some origins send unasked.
func playlistBody(response *http1.Response) (io.Reader, error) {
	if response.Length > link.MaxPlaylist {
		return nil, link.ErrTooLong
	}
	if !strings.EqualFold(response.Header.Get("Content-Encoding"), "gzip") {
		return response, nil
	}

	response.Header.Del("Content-Encoding")
	response.Length = -1
	body, err := gzip.NewReader(response)
	return body, http1.OriginFailure(err)
}

// ReadPlaylist returns a whole playlist. Beyond [link.MaxPlaylist] it returns the start and [link.ErrTooLong].
func ReadPlaylist(body io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(body, link.MaxPlaylist+1))
	if len(text) > link.MaxPlaylist {
		return text, link.ErrTooLong
	}
	return text, http1.OriginFailure(err)
}

// peekPlaylist returns the text of a response, which can then be read again.
func peekPlaylist(response *http1.Response) ([]byte, error) {
	body, err := playlistBody(response)
	if err != nil {
		return nil, err
	}

	text, err := ReadPlaylist(body)
	if err == nil {
		response.SetBody(text)
	}
	return text, err
}

// contextQuery recognizes the master playlist by which SRS assigns an hls_ctx: its only URI is the
// requested file. It returns the query of that URI, or "".
func contextQuery(text []byte, requested string) (query string) {
	if !m3u8.IsMaster(text) {
		return ""
	}

	variants := m3u8.Parse(string(text)).Segments
	if len(variants) != 1 {
		return ""
	}

	u, err := link.ParseURI(variants[0].URI)
	if err != nil || (&url.URL{Path: requested}).ResolveReference(u).Path != requested || !u.Query().Has(link.ContextParam) {
		return ""
	}

	return u.RawQuery
}
