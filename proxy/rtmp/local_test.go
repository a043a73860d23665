package rtmp_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/media/splice"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/waittest"
)

// The write is larger than any backlog that a session allows. The pipe is silent for longer than an encoder may be.
func TestLocalPublisherWaitsForASlowOrigin(t *testing.T) {
	t.Parallel()
	const count, size, idleTimeout = 640, 100_000, 50 * time.Millisecond

	var isReading, hasAll atomic.Bool
	origin := record(t, func(conn net.Conn, _ string) {
		accept := rtmpwire.Command{StreamID: 1}.Status("status", "NetStream.Publish.Start", "")
		_ = rtmpwire.NewConn(conn, 0).Send(accept)

		time.Sleep(10 * idleTimeout)
		isReading.Store(true)
		_, err := io.CopyN(io.Discard, conn, count*size)
		hasAll.Store(err == nil)
	})

	config := rtmp.Config{Opener: startPeer(t, nil, origin.origin()).Router, IdleTimeout: idleTimeout}
	publisher, err := rtmp.NewServer(config).Publish(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, "")
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(4 * idleTimeout)

	sound := splice.Message{Type: splice.Audio, Data: bytes.Repeat([]byte{0xaf}, size)}
	err = publisher.Write(slices.Repeat([]splice.Message{sound}, count))
	if !isReading.Load() {
		t.Error("the write has not waited for the origin")
	}

	err = errors.Join(err, publisher.Close())
	if err != nil {
		t.Fatal(err)
	}
	waittest.Eventually(t, "the origin has all media", hasAll.Load)
}
