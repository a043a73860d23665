package rtmp

import (
	"context"
	"net"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/identify"
)

// Publish connects an encoder inside this process to the server. Its session is that of any other
// encoder, so it changes origins in the same way. Publish returns once an origin has accepted, and
// [Publisher.Close] once the session has ended. When ctx ends, the encoder counts as lost. The
// origin gets the query, which may be empty.
func (s *Server) Publish(ctx context.Context, stream lb.Stream, query string) (*Publisher, error) {
	near, far := net.Pipe()
	serving, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { cancel(proxy.ErrPublisherLost) })
	closed := make(chan struct{})
	go s.serve(serving, localConn{far}, sync.OnceFunc(func() { close(closed) }))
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

// localConn is a client on this host, for logs and hooks.
type localConn struct{ net.Conn }

func (localConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }
