package rtmp

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/transport/rtmpwire"
)

// Publish connects an encoder inside this process to the server. Its session is that of any other
// encoder, so it changes origins in the same way. Publish returns once an origin has accepted, and
// [Publisher.Close] once the session has ended. When ctx ends, the encoder counts as lost. The
// origin gets the query, which may be empty.
func (s *Server) Publish(ctx context.Context, stream lb.Stream, query string) (*Publisher, error) {
	near, far := net.Pipe()
	local := &localConn{Conn: far}
	serving, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { cancel(proxy.ErrPublisherLost) })
	closed := make(chan struct{})
	go s.serve(serving, local, sync.OnceFunc(func() { close(closed) }))
	awaitEnd := func() {
		<-closed
		stop()
		cancel(nil)
	}

	at := locationOf(stream)
	if query != "" {
		at.name += "?" + query
	}
	encoder, publish := at.encoder()
	up, err := encoder.setUpOrigin(ctx, near, lb.Origin{}, publish)
	if err != nil {
		awaitEnd()
		return nil, err
	}
	p, err := startPublisher(ctx, up, at.name, s.config.SetupTimeout)
	if err != nil {
		awaitEnd()
		return nil, err
	}

	p.afterClose = awaitEnd
	p.send = func(media []rtmpwire.Message) error { return local.deliver(up.conn, media) }
	return p, nil
}

// Identify returns what a client of this server gets when it asks for a stream.
func (s *Server) Identify(stream lb.Stream) (identify.Target, error) {
	at := locationOf(stream)
	return s.config.VHosts.Identify(identify.RTMP{TcURL: at.tcURL, App: at.app, Name: at.name})
}

func locationOf(stream lb.Stream) location {
	host := stream.VHost
	if host == lb.DefaultVHost {
		host = "127.0.0.1"
	}
	return location{tcURL: "rtmp://" + host + "/" + stream.App, app: stream.App, name: stream.Name}
}

// localConn is the server's end of an encoder inside this process. Its pipe carries the commands. The
// session gets the media as messages, which saves encoding and parsing them.
type localConn struct {
	net.Conn

	session atomic.Pointer[publishing] // nil until the relay runs
}

// RemoteAddr names this host, for logs and hooks.
func (*localConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

// deliver gives media to the session, and waits while that does not read its client. Its timeout and
// errors are those of a write to the encoder's end of the pipe.
func (c *localConn) deliver(pipe *rtmpwire.Conn, media []rtmpwire.Message) error {
	for {
		if session := c.session.Load(); session != nil {
			media = session.take(media)
		}
		if len(media) == 0 {
			return nil
		}

		// A pipe has no buffer, so this returns when the session reads again. It ignores acknowledgements.
		err := pipe.Send(&rtmpwire.Message{Type: rtmpwire.TypeAck, CSID: rtmpwire.CSIDControl, Body: make([]byte, 4)})
		if err != nil {
			return err
		}
	}
}

// take is [publishing.read] for whole messages. It returns those for which the origins have no room
// yet. A session that has ended drops them all.
func (p *publishing) take(media []rtmpwire.Message) (rest []rtmpwire.Message) {
	p.do(func() {
		rest = media
		if !p.toClient.reading {
			return
		}

		p.measured.now = time.Now()
		for size := 0; len(rest) > 0 && size < congestion; rest = rest[1:] {
			size += len(rest[0].Body)
			err := p.receive(&rest[0])
			if err != nil {
				p.end(p.clientError(err))
				return
			}
		}
		p.measured.meter.Read(p.measured.now, false)
	})
	return rest
}
