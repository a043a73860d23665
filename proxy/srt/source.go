package srt

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	gosrt "github.com/datarhei/gosrt"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
	"srsx/proxy/session/identify"
	"srsx/proxy/srt/wire"
)

// Source pulls streams from upstream for an edge.
type Source struct {
	NodeID string // of this peer, in the hop mark
}

var _ edge.Source = Source{}

// Open implements edge.Source.
func (s Source) Open(ctx context.Context, session proxy.Session, ask edge.Request) (edge.Feed, error) {
	if !playsOnly(s.streamIDOf(ask), ask.Upstream) {
		return nil, fmt.Errorf("%w: %w", wire.ErrStreamID, proxy.ErrAmbiguous)
	}
	for {
		f, err := s.dial(ctx, session.Origin(), ask)
		switch {
		case err == nil:
			return f, nil
		case !errors.Is(err, proxy.ErrUnreachable) || ctx.Err() != nil:
			return nil, err
		default:
			err = session.Unreachable(ctx, err)
			if err != nil {
				return nil, err
			}
		}
	}
}

func (s Source) dial(ctx context.Context, origin lb.Origin, ask edge.Request) (*feed, error) {
	addrs, err := resolve(ctx, origin.Endpoints.SRT)
	if err != nil {
		return nil, fmt.Errorf("origin %s: %w", origin.ID, err)
	}
	ctx, cancel := context.WithCancel(ctx)
	b, err := openBridge(addrs[0], cancel)
	if err != nil {
		cancel()
		return nil, fmt.Errorf("origin %s: %w: %w", origin.ID, proxy.ErrUnreachable, err)
	}
	config := gosrt.DefaultConfig()
	config.StreamId = s.streamIDOf(ask)
	conn, err := gosrt.Dial("srt", b.local.Addr().String(), config)
	if err != nil {
		cancel()
		b.close()
		return nil, fmt.Errorf("origin %s: %w", origin.ID, dialError(err))
	}
	f := &feed{TSReader: splice.NewTSReader(conn), close: sync.OnceFunc(func() {
		cancel()
		b.shutdown(conn.PeerSocketId())
		_ = conn.Close() // never fails
	})}
	context.AfterFunc(ctx, f.close)
	return f, nil
}

// streamIDOf builds a play request with the viewer's parameters.
func (s Source) streamIDOf(ask edge.Request) string {
	keys := []string{"#!::r=" + identify.PathOf(ask.Upstream), "m=request", hopParameter(ask.Hops, s.NodeID)}
	if ask.Upstream.VHost != lb.DefaultVHost {
		keys = append(keys, "h="+ask.Upstream.VHost)
	}
	if ask.Query != "" {
		keys = append(keys, strings.ReplaceAll(ask.Query, "&", ","))
	}
	return strings.Join(keys, ",")
}

// rejection matches the handshake type in gosrt's error text, in base 32.
var rejection = regexp.MustCompile(`REJECT \(([0-9a-v]+)\)`)

// dialError turns a gosrt error into the origin's rejection, or else [proxy.ErrUnreachable].
func dialError(err error) error {
	if found := rejection.FindStringSubmatch(err.Error()); found != nil {
		if kind, parseErr := strconv.ParseUint(found[1], 32, 32); parseErr == nil {
			if reason, ok := wire.Kind(kind).Rejects(); ok {
				return rejectedError{reason}
			}
		}
	}
	return fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
}

type feed struct {
	*splice.TSReader

	close func() // may be called twice
}

// Next implements edge.Feed. SRT has no end-of-stream signal, so every close counts as a failure.
func (f *feed) Next() (edge.Message, error) {
	m, err := f.TSReader.Next()
	if err != nil {
		err = fmt.Errorf("%w: %v", errOriginEnded, err) //nolint:errorlint // hide io.EOF, which means a clean end
	}
	return m, err
}

// Close implements edge.Feed.
func (f *feed) Close() error {
	f.close()
	return nil
}
