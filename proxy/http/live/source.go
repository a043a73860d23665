package live

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/media/splice"
	"srsx/proxy/origin/advice"
	"srsx/proxy/transport/http1"
)

// Source pulls streams for an edge as HTTP-TS.
type Source struct {
	Client  *http1.Client
	Adviser *advice.Adviser // optional
}

// Open implements [edge.Source].
func (s Source) Open(ctx context.Context, session proxy.Session, ask edge.Request) (edge.Feed, error) {
	const maxTries = 3
	path := "/" + ask.Upstream.App + "/" + ask.Upstream.Name + ".ts"
	request := s.Client.Pull(ask.Upstream, &url.URL{Path: identify.Unescape(path), RawPath: path}, ask.Query, ask.Hops)
	for try := 1; ; try++ {
		b := wanted{s.Adviser, ask.Stream, ".ts"}
		response, err := openStream(ctx, s.Client, session, request, b)
		if err == nil {
			var packets io.Reader = response
			if b.isRemuxed(request) {
				packets = &remuxReader{flv: response}
			}

			return newFeed(response, packets)
		}
		if !http1.IsOriginFailure(err) || ctx.Err() != nil || try == maxTries {
			return nil, err
		}
		// An origin that accepts connections and sends nothing usable counts as unreachable.
		err = session.Unreachable(ctx, session.Origin(), err)
		if err != nil {
			return nil, err
		}
	}
}

// feed implements [edge.Feed].
type feed struct {
	response *http1.Response
	packets  *splice.TSReader
}

// errFile means that a name such as cam-7.ts is a segment's. An edge cannot tell before it has seen the playlist.
var errFile = fmt.Errorf("%w: it is a file, and no live stream", lb.ErrNotFound)

// newFeed reads the response's body as MPEG-TS from packets.
func newFeed(response *http1.Response, packets io.Reader) (edge.Feed, error) {
	if response.Status == http.StatusOK && response.Length > 0 {
		response.Close()
		return nil, errFile
	}
	if response.Status == http.StatusOK {
		return &feed{response, splice.NewTSReader(packets)}, nil
	}
	return nil, refusalIn(response)
}

// refusalIn reads and closes a response that brings no stream.
func refusalIn(response *http1.Response) error {
	defer response.Close()
	const maxPage = 4 << 10 // bytes
	var page struct{ Error string }
	_ = json.NewDecoder(io.LimitReader(response, maxPage)).Decode(&page) // only a peer sends JSON
	return refusedError{response.Status, page.Error}
}

var errLost = errors.New("upstream closed the connection")

func (f *feed) Next() (edge.Message, error) {
	m, err := f.packets.Next()
	if errors.Is(err, io.EOF) && !f.response.Chunked {
		err = errLost // only a last chunk proves that the stream has ended
	}
	return m, err
}

func (f *feed) Close() error {
	f.response.Close()
	return nil
}

// refusedError is upstream's refusal.
type refusedError struct {
	status int
	reason string // empty unless upstream is a peer
}

func (e refusedError) Error() string { return fmt.Sprintf("origin answers %d %s", e.status, e.reason) }

// Unwrap returns the matching error that all protocols share.
func (e refusedError) Unwrap() error {
	if known := proxy.ParseRefusal(e.reason); known != nil {
		return known
	}
	switch {
	case e.status == http.StatusNotFound:
		return lb.ErrNotFound
	case e.status == http.StatusServiceUnavailable:
		return lb.ErrNoOrigin
	case e.status < http.StatusInternalServerError:
		return proxy.ErrRefused
	default:
		return proxy.ErrUnreachable
	}
}
