package srt

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/session/identify"
)

const (
	payloadSize = 1316 // seven MPEG-TS packets
	// A new viewer gets a whole GOP at once. gosrt drops what it cannot queue, so pause between
	// bursts.
	burst      = 256 // messages
	burstPause = 2 * time.Millisecond
)

// localOrigin terminates SRT for an edge's viewers. Flows dial it like any other origin, so viewers
// are admitted, counted and ended by the same code as all callers.
type localOrigin struct {
	server   *Server
	listener gosrt.Listener
	addr     netip.AddrPort
}

func (s *Server) listenLocal() (*localOrigin, error) {
	listener, err := gosrt.Listen("srt", "127.0.0.1:0", gosrt.DefaultConfig())
	if err != nil {
		return nil, fmt.Errorf("SRT for an edge's viewers: %w", err)
	}
	return &localOrigin{server: s, listener: listener, addr: identify.AddrPortOf(listener.Addr())}, nil
}

func (o *localOrigin) serve(ctx context.Context) {
	var viewers sync.WaitGroup
	defer viewers.Wait()
	defer context.AfterFunc(ctx, o.listener.Close)()
	for {
		request, err := o.listener.Accept2()
		if err != nil {
			return
		}
		f := o.server.origins.find(o.addr, identify.AddrPortOf(request.RemoteAddr()), request.PeerSocketId())
		if f == nil {
			request.Reject(gosrt.REJ_PEER) // another process on this host
			continue
		}
		viewers.Go(func() { o.serveViewer(f, request) }) //nolint:contextcheck // it lasts as long as its session
	}
}

func (o *localOrigin) serveViewer(f *flow, request gosrt.ConnRequest) {
	defer panics.Recover(f.abort)
	ctx := f.session.Context()
	watcher, err := o.server.config.Edge.Watch(ctx, f.pull)
	if err != nil {
		request.Reject(gosrt.RejectionReason(reasonOf(err).Kind()))
		return
	}
	defer watcher.Close()
	conn, err := request.Accept()
	if err != nil {
		return
	}
	defer conn.Close() //nolint:errcheck // the shutdown packet is best effort
	for err == nil {
		var batch []edge.Message
		batch, err = watcher.Next(ctx)
		if err == nil {
			err = write(ctx, conn, batch)
		}
	}
	if !errors.Is(err, context.Canceled) {
		o.server.config.Log.DebugContext(ctx, "SRT viewer ended", "client", f.request.Client, "err", err)
	}
}

// write splits messages into SRT payloads.
func write(ctx context.Context, conn gosrt.Conn, batch []edge.Message) error {
	sent := 0
	for _, m := range batch {
		for payload := range slices.Chunk(m.Data, payloadSize) {
			sent++
			if sent%burst == 0 {
				select {
				case <-ctx.Done():
					return context.Cause(ctx)
				case <-time.After(burstPause):
				}
			}
			if _, err := conn.Write(payload); err != nil {
				return err
			}
		}
	}
	return nil
}
