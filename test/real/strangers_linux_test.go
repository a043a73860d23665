//go:build full

package real

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
)

// requireFineStatus sends a scanner, wrong keys and viewers of a show that has not begun, until end is called.
// None of them may make srsx status raise an alarm.
//
//nolint:contextcheck // a round that has begun must end without an error
func (s *studio) requireFineStatus(t *testing.T) (end func()) {
	for _, isForViewers := range []bool{false, true} {
		status, answer := s.peer.Call(t, http.MethodPost, "/api/v1/keys", map[string]any{"stream": "live/locked", "play": isForViewers})
		if status != http.StatusOK {
			t.Fatalf("create a key: %d %s", status, answer)
		}
	}

	host := s.network.Host(t)
	early := &broadcast{studio: s, name: "live/not-begun"}
	for _, by := range []protocol{rtmp, flv, srt} {
		startFFmpeg(t, host, "-i", early.url(by, "request"), "-f", "null", "-")
	}

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for sleep(ctx, time.Second) {
			s.scan(t.Context(), host)
			s.tryWrongKey(t, host)

			out, errs, _ := s.peer.CLI(t, "status")
			if !strings.HasPrefix(out, "Everything is fine") {
				t.Errorf("false alarm:\n%s%s", out, errs)
				return
			}
		}
	})

	return func() {
		cancel()
		running.Wait()
	}
}

// scan sends requests that make no sense to each TCP port for clients, and gives up after some seconds.
func (s *studio) scan(ctx context.Context, from *netns.Host) {
	requests := []string{"", "\x16\x03\x01 no TLS", "\x03 no RTMP"}
	for _, path := range []string{"/.env", "/x/y.flv", "/x/y-1.ts", "/live/not-begun.m3u8", "/live/locked.flv?key=wrong", "/live/locked.m3u8"} {
		requests = append(requests, "GET "+path+" HTTP/1.0\r\n\r\n")
	}

	var scanning sync.WaitGroup
	defer scanning.Wait()

	for _, addr := range []string{s.peer.RTMP, s.peer.HTTP, s.peer.API} {
		for _, request := range requests {
			scanning.Go(func() {
				conn, err := from.DialContext(ctx, "tcp", addr)
				if err != nil {
					return // tryWrongKey reports a peer that is not reached
				}
				defer conn.Close()

				_ = conn.SetDeadline(time.Now().Add(4 * time.Second))
				_, _ = io.WriteString(conn, request)
				_, _ = io.Copy(io.Discard, conn)
			})
		}
	}
}

func (s *studio) tryWrongKey(t *testing.T, from *netns.Host) {
	c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: s.peer.RTMP, From: from, App: "live"})
	if err != nil {
		t.Error(err)
		return
	}
	defer c.Close()

	err = c.Publish("locked?key=wrong")
	if err == nil {
		t.Error("a wrong key was accepted")
	}
}
