// Package playlist reads an origin's playlist within the limits of memory. Package m3u8 parses it.
package playlist

import (
	"compress/gzip"
	"fmt"
	"io"
	"strings"

	"srsx/proxy/media/m3u8"
	"srsx/proxy/transport/http1"
)

// Limits of a playlist, in bytes.
const (
	MaxSize = 8 << 20 // a day of two-second segments has up to 5 MB with hints
	MaxLine = 64 << 10
)

// Values in the header of a playlist.
const (
	ContentType = "application/vnd.apple.mpegurl"
	// PrivateCache protects the token and the hls_ctx in a viewer's playlist from shared caches.
	PrivateCache = "private, no-cache"
)

// ErrTooLong means that a playlist or one of its lines exceeds its limit.
var ErrTooLong = fmt.Errorf("%w: playlist too long", http1.ErrBadResponse)

// Body returns a playlist's body. It decompresses gzip, which some origins send unasked.
func Body(response *http1.Response) (io.Reader, error) {
	if response.Length > MaxSize {
		return nil, ErrTooLong
	}
	if !strings.EqualFold(response.Header.Get("Content-Encoding"), "gzip") {
		return response, nil
	}

	response.Header.Del("Content-Encoding")
	response.Length = -1
	body, err := gzip.NewReader(response)
	return body, http1.OriginFailure(err)
}

// Read returns a whole playlist. Beyond [MaxSize] it returns the start and [ErrTooLong].
func Read(body io.Reader) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(body, MaxSize+1))
	if len(text) > MaxSize {
		return text, ErrTooLong
	}
	return text, http1.OriginFailure(err)
}

// Peek returns the text of a response, which can then be read again.
func Peek(response *http1.Response) ([]byte, error) {
	body, err := Body(response)
	if err != nil {
		return nil, err
	}

	text, err := Read(body)
	if err == nil {
		response.SetBody(text)
	}
	return text, err
}

// IsLive reports whether a text is a media playlist to which segments may be added.
func IsLive(text []byte) bool {
	media := m3u8.Parse(string(text))

	return media.Target > 0 && !media.Ended
}
