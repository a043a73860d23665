package httpstream

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
)

// Source fetches streams for an edge as HTTP-TS: at upstream it is a player.
type Source struct{ server *Server }

var _ edge.Source = (*Source)(nil)

// NewSource returns a source. Of the configuration it needs what concerns origins.
func NewSource(config Config) *Source { return &Source{server: NewServer(config)} }

// Open implements edge.Source.
func (s *Source) Open(ctx context.Context, session proxy.Session, ask edge.Ask) (edge.Feed, error) {
	const tries = 3
	for try := 1; ; try++ {
		f, err := s.open(ctx, session, ask)
		if err == nil {
			return f, nil
		}
		// Who takes connections and answers nothing of use counts as unreachable.
		mute := errors.Is(err, errAnswer) || errors.Is(err, errSilent)
		if !mute || ctx.Err() != nil || try == tries {
			return nil, err
		}
		if err = session.Unreachable(ctx, err); err != nil {
			return nil, err
		}
	}
}

// open asks for a stream once.
func (s *Source) open(ctx context.Context, session proxy.Session, ask edge.Ask) (*feed, error) {
	dialed, err := session.Dial(ctx)
	if err != nil {
		return nil, err
	}
	conn := newOriginConn(dialed)
	f := &feed{conn: conn, stop: context.AfterFunc(ctx, func() { _ = conn.Close() })}
	response, err := conn.exchange(s.request(ctx, session.Origin(), ask), s.server.config.AnswerTimeout) //nolint:bodyclose // Close ends the connection
	if err == nil && response.StatusCode != http.StatusOK {
		err = refusedError{response.StatusCode, reasonOf(response)}
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{}) // the stream may be silent for as long as it likes
	}
	if err != nil {
		_ = f.Close()
		return nil, err
	}
	f.packets, f.framed = edge.NewTSReader(response.Body), len(response.TransferEncoding) > 0
	return f, nil
}

// request asks an origin for a stream.
func (s *Source) request(ctx context.Context, origin lb.Origin, ask edge.Ask) *http.Request {
	endpoint := origin.Endpoints.HTTP[0] // to which the session has dialed
	request := &http.Request{
		Method: http.MethodGet, Host: ask.Stream.VHost, Close: true,
		URL:    &url.URL{Scheme: "http", Host: endpoint, Path: "/" + ask.Stream.App + "/" + ask.Stream.Name + ".ts", RawQuery: ask.Query},
		Header: http.Header{proxy.HopHeader: {proxy.AppendHop(ask.Hops, s.server.config.NodeID)}},
	}
	if request.Host == lb.DefaultVHost {
		request.Host = endpoint
	}
	return request.WithContext(ctx)
}

// feed is a stream as upstream sends it to a player.
type feed struct {
	packets *edge.TSReader
	framed  bool // the end of the body can be told from that of the connection
	conn    *originConn
	stop    func() bool
}

// errLost means that upstream has closed the connection and not said why.
var errLost = errors.New("upstream closed the connection")

// Next implements edge.Feed.
func (f *feed) Next() (edge.Message, error) {
	m, err := f.packets.Next()
	if errors.Is(err, io.EOF) && !f.framed {
		err = errLost
	}
	return m, err
}

// Close implements edge.Feed.
func (f *feed) Close() error {
	f.stop()
	return f.conn.Close()
}

// refusedError is upstream's refusal.
type refusedError struct {
	status int
	reason string // if upstream is a peer
}

func (e refusedError) Error() string { return fmt.Sprintf("origin answers %d %s", e.status, e.reason) }

// Unwrap returns what that means to clients of any protocol.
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

// reasonOf returns why a peer refuses, empty if the answer is not that of one.
func reasonOf(response *http.Response) string {
	const longest = 4 << 10 // bytes of such an answer
	var said struct{ Error string }
	if err := json.NewDecoder(io.LimitReader(response.Body, longest)).Decode(&said); err != nil && !errors.Is(err, io.EOF) {
		return ""
	}
	return said.Error
}
