package rtmp_test

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"

	"srsx/proxy/rtmp"
)

// resetConn sends some bytes and then resets, as HAProxy's checks do.
type resetConn struct {
	net.Conn
	in io.Reader
}

func (c resetConn) Read(b []byte) (int, error) { return c.in.Read(b) }
func (resetConn) Write(b []byte) (int, error)  { return len(b), nil }

func TestHealthChecksAreNotLogged(t *testing.T) {
	for sent, lines := range map[string]int{
		"": 0, "\x03" + strings.Repeat("x", 1536): 0,
		"PROXY UNKNOWN\r\n": 1, "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00": 1, // the hint at -trusted
	} {
		var log strings.Builder
		server := rtmp.NewServer(rtmp.Config{Log: slog.New(slog.NewTextHandler(&log, nil))})
		for range 5 {
			conn, _ := net.Pipe()
			_ = server.Serve(t.Context(), &oneClient{conn: resetConn{conn, io.MultiReader(strings.NewReader(sent), iotest.ErrReader(syscall.ECONNRESET))}})
		}
		if strings.Count(log.String(), "\n") != lines {
			t.Errorf("after %.20q the log is %q; want %d lines", sent, log.String(), lines)
		}
	}
}
