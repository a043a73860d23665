package store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/http1"
)

type copyBuffer [64 << 10]byte

var copyBuffers = sync.Pool{New: func() any { return new(copyBuffer) }} //nolint:gochecknoglobals // it holds no state

// Download copies a response into an item, which its readers get while it arrives. It resumes a broken transfer by
// a range request, unnoticed by them. get sends that, with a value for the header Range.
func Download(ctx context.Context, item *Item, meta any, ttl time.Duration, response *http1.Response, get func(context.Context, string) (*http1.Response, error)) error {
	const maxTries = 3

	size := response.Length
	tag := strings.Clone(response.Header.Get("Etag"))

	err := item.Begin(meta, size, ttl)
	if err != nil {
		return err
	}

	buffer := copyBuffers.Get().(*copyBuffer) //nolint:errcheck // the pool holds nothing else
	defer copyBuffers.Put(buffer)

	for try := 1; ; try++ {
		copyErr := item.readFrom(response, buffer[:])
		response.Close()
		if !http1.IsOriginFailure(copyErr) || size < 0 || try == maxTries || ctx.Err() != nil {
			return copyErr
		}

		response, err = get(ctx, fmt.Sprintf("bytes=%d-", item.now().size))
		if err != nil {
			return errors.Join(copyErr, err)
		}

		rest := fmt.Sprintf("bytes %d-%d/%d", item.now().size, size-1, size)
		isRest := response.Status == http.StatusPartialContent && response.Header.Get("Content-Range") == rest
		if !isRest || response.Header.Get("Etag") != tag { // RFC 9111 section 3.4
			response.Close()
			return copyErr
		}
	}
}

// SharedHeader returns the fields of a response that are the same for all viewers. Cookies answer the first
// viewer's token, and CORS depends on its site.
func SharedHeader(response *http1.Response) http1.Header {
	header := slices.DeleteFunc(response.AppendHeader(nil), http1.IsCORS)
	header.Del("Date", route.ShowField, "Set-Cookie", "Set-Cookie2", "Authentication-Info")

	for i, f := range header { // else they keep the whole head in memory
		header[i] = http1.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)}
	}

	return header
}

// VaryOf returns the request fields that have selected a response (RFC 9111 section 4.1), except those
// that an edge answers itself: it asks for no encoding, and has its own cache of CORS headers.
func VaryOf(h http1.Header) (names []string) {
	for _, f := range h {
		if f.Name != "Vary" {
			continue
		}

		for name := range strings.SplitSeq(f.Value, ",") {
			name = http.CanonicalHeaderKey(strings.TrimSpace(name))
			if name != "" && name != "Accept-Encoding" && name != "Origin" && !cors.IsHeader(name) {
				names = append(names, strings.Clone(name))
			}
		}
	}
	return names
}
