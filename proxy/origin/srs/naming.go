package srs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
)

const (
	stepTimeout = time.Second
	dialTimeout = 3 * stepTimeout / 2 // outlasts one lost SYN
)

// Namer makes SRS name a stream's files correctly.
//
// SRS 6.0.155 to 6.0.157 and 7.0.14 to 7.0.18 name them after the first request for the stream,
// with its extension. If a viewer of cam.flv comes before the encoder, HLS is written as
// cam.flv.m3u8 for as long as the stream lasts. So a Namer announces the plain name by RTMP first.
// That publishes nothing and calls neither on_publish nor on_play. Holding the viewer until an encoder comes
// would not do: its request may be what starts the stream, by on_play or at an SRS in edge mode.
//
// Viewers that come together share an announcement. None is remembered, because the origin may restart at any moment.
type Namer struct {
	profiles kind.Profiles
	dialer   Dialer
	sending  singleflight.Group
}

// Dialer connects to origins, as uplink.Dialer does.
type Dialer interface {
	DialForCheck(ctx context.Context, endpoint string) (net.Conn, error)
}

type announcement struct {
	origin          lb.OriginID
	incarnation     lb.Incarnation
	host, app, name string
}

// NewNamer returns a namer. It is safe for concurrent use.
func NewNamer(profiles kind.Profiles, dialer Dialer) *Namer {
	return &Namer{profiles: profiles, dialer: dialer}
}

// BeforeDial holds a viewer until the origin has heard the name, or fails when ctx ends or the dial times out.
// The announcement uses the viewer's seat, and its connection is gone before the viewer's own is opened.
func (n *Namer) BeforeDial(ctx context.Context, o lb.Origin, r proxy.Request) error {
	isLiveBody := r.Protocol == lb.HTTP && r.Movable && !r.Kind.IsPolled()
	if !isLiveBody || len(o.Endpoints.RTMP) == 0 || len(o.Endpoints.HTTP) == 0 || !n.profiles.Await(ctx, o).MisnamesFiles {
		return nil
	}

	host := r.Stream.VHost
	if host == lb.DefaultVHost {
		host = cmp.Or(urltext.SRSQuery(r.Query)["vhost"], r.Host, host)
	}
	a := announcement{o.ID, o.Incarnation, host, r.Stream.App, r.Stream.Name}

	for ctx.Err() == nil { // the viewer that sends it may leave before the others
		_, err, _ := n.sending.Do(fmt.Sprint(a), func() (any, error) { return nil, n.announce(ctx, a, o.Endpoints.RTMP[0]) })
		if err == nil || errors.Is(err, syscall.ECONNREFUSED) { // with a closed port, the viewer fares as without a proxy
			return nil
		}
		if !errors.Is(err, context.Canceled) {
			return fmt.Errorf("dial origin %s: %w: %w", o.Name(), proxy.ErrUnreachable, err)
		}
	}

	return fmt.Errorf("announce the stream at %s: %w", o.Name(), context.Cause(ctx))
}

// announce fails only if the origin's host does not answer, its port is closed, or ctx ends.
func (n *Namer) announce(ctx context.Context, a announcement, endpoint string) error {
	var tcp net.Conn
	err := jobs.Attempt(ctx, dialTimeout, func(ctx context.Context) (err error) { // the kernel answers for a busy SRS too
		tcp, err = n.dialer.DialForCheck(ctx, endpoint)
		return err
	})
	if err == nil {
		_ = a.send(ctx, tcp)
	}

	if ctx.Err() != nil {
		return context.Canceled // this viewer has left, and another one tries again
	}

	timeout, ok := errors.AsType[net.Error](err)
	if (ok && timeout.Timeout()) || errors.Is(err, syscall.ECONNREFUSED) {
		return err
	}

	return nil
}

// send starts as an encoder does. SRS has created the stream when it answers FCPublish, and has freed the seat when
// it closes the connection.
func (a announcement) send(ctx context.Context, tcp net.Conn) error {
	defer tcp.Close()
	defer context.AfterFunc(ctx, func() { _ = tcp.Close() })()

	conn := rtmpwire.NewConn(tcp, stepTimeout)
	conn.BeforeRead = listen.QuickAck // SRS holds its replies until the first is acknowledged, which would take 40 ms

	err := rtmpwire.Connect(conn)
	if err != nil {
		return err
	}

	const last = 3 // transaction
	conn.QueueCommand(kind.ConnectCommand(a.host, a.app))
	conn.QueueCommand(rtmpwire.Command{Name: "releaseStream", Transaction: 2, Args: []any{a.name}})
	conn.QueueCommand(rtmpwire.Command{Name: "FCPublish", Transaction: last, Args: []any{a.name}})
	for {
		m, err := conn.ReadMessage()
		if err != nil {
			return err
		}

		reply, _ := rtmpwire.ParseCommand(m) // anything else has no transaction
		if half, ok := tcp.(interface{ CloseWrite() error }); ok && reply.Transaction == last {
			_ = half.CloseWrite() // the next read fails too
		}
	}
}
