package health_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/health"
	"srsx/test/kit/waittest"
)

// listen passes each connection to serve and returns the address. Connections stay open until the
// test ends, unless serve closes them.
func listen(t *testing.T, serve func(net.Conn)) string {
	t.Helper()
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
			serve(conn)
		}
	})
	t.Cleanup(func() { _ = ln.Close(); running.Wait() })
	return ln.Addr().String()
}

// answerHandshake replies to C0 and C1 with S0.
func answerHandshake(conn net.Conn) {
	hello := make([]byte, 1537)
	if _, err := io.ReadFull(conn, hello); err == nil && hello[0] == 3 {
		_, _ = conn.Write(hello[:1])
	}
}

// SRS counts a connection in its queue against its limit, unless that was reset.
func TestCheckResetsItsConnection(t *testing.T) {
	isOver := make(chan struct{})
	ended := make(chan error, 16)
	addr := listen(t, func(conn net.Conn) {
		<-isOver
		_, err := conn.Read(make([]byte, 1))
		ended <- err
	})

	err := health.Checker{}.CheckPort(t.Context(), addr)
	close(isOver)
	if err != nil {
		t.Fatal(err)
	}

	err = <-ended
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the origin reads %v; want a reset", err)
	}
}

func TestCheck(t *testing.T) {
	open := listen(t, answerHandshake)
	full := listen(t, func(conn net.Conn) { _ = conn.Close() })
	other := listen(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn); _ = conn.Close() })
	hung := listen(t, func(net.Conn) {})
	closed := "127.0.0.1:1"
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/v1/versions" {
			t.Errorf("asked for %s; want /api/v1/versions", r.URL.Path)
		}
		w.WriteHeader(http.StatusNotFound) // other software
	}))
	t.Cleanup(api.Close)
	garbage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err == nil {
			_, _ = conn.Write([]byte("\x03 not HTTP\r\n\r\n"))
			_ = conn.Close()
		}
	}))
	t.Cleanup(garbage.Close)
	answers := strings.TrimPrefix(api.URL, "http://")
	nonsense := strings.TrimPrefix(garbage.URL, "http://")
	for name, c := range map[string]struct {
		endpoints lb.Endpoints
		says      string // of the error; empty: alive
	}{
		"RTMP answers":                 {lb.Endpoints{RTMP: []string{open}}, ""},
		"RTMP hangs up at once":        {lb.Endpoints{RTMP: []string{full}}, ""},
		"RTMP is something else":       {lb.Endpoints{RTMP: []string{other}}, ""},
		"RTMP is silent, API answers":  {lb.Endpoints{RTMP: []string{hung}, API: []string{answers}}, ""},
		"media port refuses":           {lb.Endpoints{RTMP: []string{closed}}, "probe media port: "},
		"the first of two counts":      {lb.Endpoints{RTMP: []string{closed, open}}, "probe media port: "},
		"HTTP without RTMP":            {lb.Endpoints{HTTP: []string{hung}}, ""},
		"WebRTC over TCP":              {lb.Endpoints{RTC: []string{"udp://127.0.0.1:1", "tcp://" + hung}}, ""},
		"API answers, whatever":        {lb.Endpoints{RTMP: []string{open}, API: []string{answers}}, ""},
		"API alone":                    {lb.Endpoints{API: []string{answers}}, ""},
		"API refuses":                  {lb.Endpoints{RTMP: []string{open}, API: []string{closed}}, "probe API: "},
		"API talks nonsense":           {lb.Endpoints{RTMP: []string{open}, API: []string{nonsense}}, "probe API: "},
		"API answers, media port dead": {lb.Endpoints{RTMP: []string{closed}, API: []string{answers}}, "probe media port: "},
		"UDP only":                     {lb.Endpoints{SRT: []string{"udp://127.0.0.1:1"}}, "no TCP endpoint to probe"},
	} {
		t.Run(name, func(t *testing.T) {
			err := health.Checker{}.Check(t.Context(), lb.Origin{Endpoints: c.endpoints})
			if (err == nil) != (c.says == "") || (err != nil && !strings.HasPrefix(err.Error(), c.says)) {
				t.Errorf("Check = %v; want %q", err, c.says)
			}
		})
	}
}

// The kernel accepts connections for a hung process.
func TestCheckFailsOnHungOrigin(t *testing.T) {
	hung := listen(t, func(net.Conn) {})
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	err := health.Checker{}.Check(ctx, lb.Origin{Endpoints: lb.Endpoints{RTMP: []string{hung}}})
	if err == nil || !strings.HasPrefix(err.Error(), "probe media port: ") {
		t.Errorf("Check = %v; want it dead", err)
	}
}

func TestCheckOfOnePortTellsSilenceFromOtherFailures(t *testing.T) {
	hung := listen(t, func(net.Conn) {})
	full := listen(t, func(conn net.Conn) { _ = conn.Close() })
	reads := listen(t, func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn); _ = conn.Close() })

	ctx, cancel := context.WithTimeout(t.Context(), waittest.Short)
	defer cancel()

	var checks sync.WaitGroup
	for _, port := range lb.OverTCP.Protocols() {
		for addr, silent := range map[string]bool{hung: true, reads: true, full: false} {
			o := lb.Origin{Endpoints: lb.EndpointsFrom(func(lb.Protocol) []string { return []string{addr} })}
			checks.Go(func() {
				err := health.Checker{}.Check(ctx, lb.OnlyPort(o, port))
				if errors.Is(err, lb.ErrSilentPort) != silent {
					t.Errorf("Check of %s = %v; want silence: %t", port, err, silent)
				}
			})
		}
	}
	checks.Wait()
}

func TestCheckComparesServerIDs(t *testing.T) {
	for name, c := range map[string]struct {
		answer string
		static bool
		want   error
	}{
		"the same":          {answer: "a"},
		"it tells none":     {answer: ""},
		"another":           {answer: "b", want: lb.OtherOriginError{Server: "b"}},
		"a configured name": {answer: "b", static: true},
	} {
		api := httptest.NewServer(http.NotFoundHandler())
		checker := health.Checker{ServerID: func(context.Context, lb.Origin) (string, error) { return c.answer, nil }}
		err := checker.Check(t.Context(), lb.Origin{
			Incarnation: lb.Incarnation{Server: "a"}, Static: c.static, Endpoints: lb.Endpoints{API: []string{api.Listener.Addr().String()}},
		})
		api.Close()
		if !errors.Is(err, c.want) {
			t.Errorf("%s: Check = %v; want %v", name, err, c.want)
		}
	}
}
