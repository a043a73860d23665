package srt

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/proxy/edge"
	"srsx/proxy/identify"
)

const (
	payload = 1316 // bytes: seven packets of MPEG-TS
	// A viewer who joins gets the last picture to start with and all after it at once.
	// gosrt loses what it cannot queue, so it gets a moment between bursts.
	burst  = 256 // messages
	moment = 2 * time.Millisecond
)

// inner is where SRT ends for those who share a stream: an origin within this process,
// to which their flows lead as to any other. So whoever calls is known by the handshake
// that every caller does, and counted, ended and refused in the same way.
type inner struct {
	server   *Server
	listener gosrt.Listener
	addr     netip.AddrPort
}

func (s *Server) listenInner() (*inner, error) {
	listener, err := gosrt.Listen("srt", "127.0.0.1:0", gosrt.DefaultConfig())
	if err != nil {
		return nil, fmt.Errorf("SRT for an edge's viewers: %w", err)
	}
	return &inner{server: s, listener: listener, addr: identify.AddrPortOf(listener.Addr())}, nil
}

// serve serves flows until ctx ends.
func (i *inner) serve(ctx context.Context) {
	var viewers sync.WaitGroup
	defer viewers.Wait()
	defer context.AfterFunc(ctx, i.listener.Close)()
	for {
		request, err := i.listener.Accept2()
		if err != nil {
			return
		}
		f := i.server.origins.find(i.addr, identify.AddrPortOf(request.RemoteAddr()), request.PeerSocketId())
		if f == nil {
			request.Reject(gosrt.REJ_PEER) // some other process of this host
			continue
		}
		viewers.Go(func() { i.view(f, request) }) //nolint:contextcheck // it lasts as long as its session
	}
}

// view has a flow's caller watch what the edge fetches.
func (i *inner) view(f *flow, request gosrt.ConnRequest) {
	ctx := f.session.Context()
	watcher, err := i.server.config.Edge.Watch(ctx, edge.Ask{Stream: f.request.Stream, Client: f.request.Client, Query: f.request.Query, Hops: f.hops})
	if err != nil {
		request.Reject(gosrt.RejectionReason(reasonOf(err).Kind()))
		return
	}
	defer watcher.Close()
	conn, err := request.Accept()
	if err != nil {
		return
	}
	defer conn.Close() //nolint:errcheck // the caller is told, if it is there
	for err == nil {
		var batch []edge.Message
		if batch, err = watcher.Next(ctx); err == nil {
			err = write(ctx, conn, batch)
		}
	}
	if !errors.Is(err, context.Canceled) {
		i.server.config.Log.DebugContext(ctx, "viewer of SRT ended", "client", f.request.Client, "err", err)
	}
}

// write sends messages, each packet of the network full but for the last of a message.
func write(ctx context.Context, conn gosrt.Conn, batch []edge.Message) error {
	sent := 0
	for _, m := range batch {
		for b := m.Data; len(b) > 0; b = b[min(payload, len(b)):] {
			if sent++; sent%burst == 0 {
				select {
				case <-ctx.Done():
					return context.Cause(ctx)
				case <-time.After(moment):
				}
			}
			if _, err := conn.Write(b[:min(payload, len(b))]); err != nil {
				return err
			}
		}
	}
	return nil
}
