package srt

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"

	gosrt "github.com/datarhei/gosrt"
	"github.com/datarhei/gosrt/packet"

	"srsx/proxy/edge"
	"srsx/proxy/inet"
	"srsx/proxy/panics"
	"srsx/proxy/srt/wire"
)

// minLocalMTU holds one packet of TS, in bytes. With less, gosrt sends nothing or takes 4 GB.
const minLocalMTU = 188 + 44

// localOrigin terminates SRT for an edge's viewers. Flows dial it like any other origin, so viewers
// are admitted, counted and ended by the same code as all callers.
type localOrigin struct {
	server   *Server
	listener gosrt.Listener
	addr     netip.AddrPort
}

func (s *Server) listenLocal() (*localOrigin, error) {
	config := gosrt.DefaultConfig()
	config.PeerIdleTimeout = viewerIdleTimeout

	listener, err := gosrt.Listen("srt", "127.0.0.1:0", config)
	if err != nil {
		return nil, fmt.Errorf("SRT for an edge's viewers: %w", err)
	}
	return &localOrigin{server: s, listener: listener, addr: inet.AddrPortOf(listener.Addr())}, nil
}

func (o *localOrigin) serve(ctx context.Context) {
	var viewers sync.WaitGroup
	defer viewers.Wait()
	defer context.AfterFunc(ctx, o.listener.Close)()
	for {
		request, err := o.accept()
		if errors.Is(err, panics.ErrPanic) { // that viewer gets no answer
			continue
		}
		if err != nil {
			return
		}

		f := o.server.origins.find(o.addr, inet.AddrPortOf(request.RemoteAddr()), request.PeerSocketId())
		if f == nil {
			request.Reject(packet.REJ_PEER) // another process on this host
			continue
		}
		viewers.Go(func() { o.serveViewer(f, request) }) //nolint:contextcheck // it lasts as long as its session
	}
}

// accept parses a viewer's handshake on this goroutine.
func (o *localOrigin) accept() (request gosrt.ConnRequest, err error) {
	defer panics.Recover(func(reason error) { err = reason })
	return o.listener.Accept2()
}

// isFeedback reports whether gosrt needs a packet of a viewer. It reads those on goroutines of its own.
func isFeedback(p []byte) bool {
	return wire.IsA(p, wire.ControlAck) || wire.IsA(p, wire.ControlNak) || wire.IsA(p, wire.ControlAckAck) || wire.IsA(p, wire.ControlKeepalive)
}

func (o *localOrigin) serveViewer(f *flow, request gosrt.ConnRequest) {
	defer panics.Recover(f.abort)
	ctx := f.session.Context()
	watcher, err := o.server.config.Edge.Watch(ctx, f.session.Permit(), f.pull)
	if err != nil {
		request.Reject(packet.RejectionReason(reasonOf(err).Kind()))
		return
	}
	defer watcher.Close()
	conn, err := request.Accept()
	if err != nil {
		return
	}
	defer conn.Close() //nolint:errcheck // the shutdown packet is best effort

	out := pacer{conn: conn}
	for err == nil {
		var batch []edge.Message
		batch, err = watcher.Next(ctx)
		if err == nil {
			err = out.write(ctx, batch)
		}
	}
	if !errors.Is(err, context.Canceled) {
		o.server.config.Log.DebugContext(ctx, "SRT viewer ended", "client", f.request.Client, "err", err)
	}
}
