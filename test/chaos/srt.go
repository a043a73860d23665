//go:build linux

package chaos

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"

	"srsx/test/kit/srttest"
)

const srtApp = "srt" // the app of the streams that are published by SRT

// startSRT starts an SRT origin and returns its configuration line.
func (f *Fleet) startSRT(tb testing.TB) string {
	tb.Helper()
	host := f.lan.Host(tb)
	var o *srttest.Origin
	err := host.At(func() error {
		o = srttest.StartOrigin(tb, srttest.OriginConfig{Addr: net.JoinHostPort(host.IP(), "10080")})
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	return fmt.Sprintf(" - {id: srt1, labels: [srt], rtmp: [%q], srt: [%q]}\n", o.TCP(), o.Addr())
}

// srtClients run short SRT sessions on all peers.
type srtClients struct {
	fleet    *Fleet
	messages atomic.Int64 // received by players
}

func (s *srtClients) run(ctx context.Context) {
	const (
		streams = 2
		packet  = 1316 // bytes: seven packets of MPEG-TS
		pace    = 40 * time.Millisecond
	)
	var running sync.WaitGroup
	defer running.Wait()
	for i := range streams {
		path := fmt.Sprintf("%s/cam%d", srtApp, i)
		running.Go(func() {
			s.rotate(ctx, i, 10*time.Second, srttest.Publish(path), func(c gosrt.Conn) error {
				wait(ctx, pace)
				_, err := c.Write(make([]byte, packet))
				return err
			})
		})
		running.Go(func() {
			s.rotate(ctx, i+1, 3*time.Second, srttest.Request(path), func(c gosrt.Conn) error {
				_, err := c.Read(make([]byte, 2*packet))
				if err == nil {
					s.messages.Add(1)
				}
				return err
			})
		})
	}
}

// rotate calls each peer in turn until ctx ends. A session lasts until step fails or stay has
// passed.
func (s *srtClients) rotate(ctx context.Context, at int, stay time.Duration, streamID string, step func(gosrt.Conn) error) {
	for ; ctx.Err() == nil; at++ {
		var conn gosrt.Conn
		err := s.fleet.clientHost.At(func() (err error) {
			conn, err = srttest.CallBriefly(s.fleet.peer(at%fleetSize).SRT, streamID, "")
			return err
		})
		if err != nil { // no publisher yet
			wait(ctx, time.Second)
			continue
		}
		visit, leave := context.WithTimeout(ctx, stay)
		left := context.AfterFunc(visit, func() { _ = conn.Close() })
		for err == nil {
			err = step(conn)
		}
		left()
		leave()
		_ = conn.Close()
	}
}
