package channel

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"

	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
)

// Dialer connects to a remote input or an output.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

var errNotLive = errors.New("the server sends a file with a length, and no live stream")

// FetchFLV opens an HTTP-FLV stream. Redirects go through dial too, and no proxy is used. It serves
// [Config.Fetch].
func FetchFLV(ctx context.Context, dial Dialer, address Address) (Source, error) {
	client := http.Client{
		Transport: &http.Transport{
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
				defer cancel()
				return dial(ctx, network, address)
			},
			TLSHandshakeTimeout: fetchTimeout, ResponseHeaderTimeout: fetchTimeout, DisableKeepAlives: true, DisableCompression: true,
		},
		CheckRedirect: checkRedirect,
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.Reveal(), nil)
	if err != nil {
		return nil, withoutURL(err)
	}
	request.Header.Set("User-Agent", "srsx")
	response, err := client.Do(request)
	if err != nil {
		return nil, withoutURL(err)
	}
	switch {
	case response.StatusCode != http.StatusOK:
		err = fmt.Errorf("the server answers %d %s", response.StatusCode, http.StatusText(response.StatusCode))
	case response.ContentLength >= 0:
		err = errNotLive
	default:
		return &flvBody{ReadCloser: response.Body}, nil
	}
	_ = response.Body.Close()
	return nil, err
}

func checkRedirect(next *http.Request, earlier []*http.Request) error {
	const maxRedirects = 5
	if len(earlier) > maxRedirects {
		return errors.New("the server redirects in a circle")
	}
	next.Header.Del("Referer") // it has the key
	return nil
}

// withoutURL removes the address from an error. After a redirect it has secrets that are not known here.
func withoutURL(err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok {
		return urlErr.Err
	}
	return err
}

// flvBody splits a body into tags.
type flvBody struct {
	io.ReadCloser
	splitter flv.Splitter
	buffer   []byte
	used     int // bytes of the buffer
}

func (b *flvBody) Next() (splice.Message, error) {
	const readSize = 32 << 10
	for {
		m, size, err := b.splitter.Split(b.buffer[b.used:])
		if err != nil {
			return splice.Message{}, err
		}
		if size > 0 {
			b.used += size
			m.Data = bytes.Clone(m.Data)
			return m, nil
		}
		if b.used > 0 {
			b.buffer = append(b.buffer[:0], b.buffer[b.used:]...)
			b.used = 0
		}
		b.buffer = slices.Grow(b.buffer, readSize)
		n, err := b.Read(b.buffer[len(b.buffer):cap(b.buffer)])
		b.buffer = b.buffer[:len(b.buffer)+n]
		if n == 0 && err != nil { // otherwise the next read repeats it
			return splice.Message{}, err
		}
	}
}
