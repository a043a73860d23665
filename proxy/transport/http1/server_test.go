package http1

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/inet/urltext"
)

// pipeListener accepts in-memory connections, so that tests can use a fake clock.
type pipeListener struct {
	net.Listener

	conns chan net.Conn
	once  sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.conns) })
	return nil
}

// dial connects and sends text.
func (l *pipeListener) dial(text string) net.Conn {
	client, server := net.Pipe()
	l.conns <- server
	send(client, text)
	return client
}

func send(conn net.Conn, text string) {
	go func() { _, _ = io.WriteString(conn, text) }()
	synctest.Wait()
}

func serveOn(ctx context.Context, t *testing.T, ln net.Listener, route func(*Request) Handler) {
	t.Helper()
	s := &Server{
		Route: route, Log: slog.New(slog.DiscardHandler),
		HeaderTimeout: time.Minute, IdleTimeout: time.Hour, WriteTimeout: time.Minute,
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := s.Serve(ctx, ln); err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	t.Cleanup(serving.Wait)
}

func serve(ctx context.Context, t *testing.T, route func(*Request) Handler) *pipeListener {
	t.Helper()
	ln := &pipeListener{conns: make(chan net.Conn)}
	serveOn(ctx, t, ln, route)
	return ln
}

func always(serve HandlerFunc) func(*Request) Handler { return func(*Request) Handler { return serve } }

func get(target string) string { return "GET " + target + " HTTP/1.1\r\nHost: h\r\n\r\n" }

func readBody(conn io.Reader) (string, error) {
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestEachRequestOfAConnectionIsRouted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		routed := 0
		conn := serve(t.Context(), t, func(r *Request) Handler {
			routed++
			return HandlerFunc(func(w *Writer) { _, _ = fmt.Fprint(w, routed, r.URL.Path) })
		}).dial("")
		expect := func(request, want string) {
			t.Helper()
			send(conn, request)
			if got, err := readBody(conn); got != want {
				t.Errorf("%q: answer %s, %v; want %s", request, got, err, want)
			}
		}
		expect(get("/a"), "1/a")
		expect(get("/a"), "2/a")
		expect(get("/b")+get("/a")[:20], "3/b")
		expect(get("/a")[20:], "4/a")
	})
}

func TestReadTimeouts(t *testing.T) {
	for sent, want := range map[string]time.Duration{"": time.Minute, get("/") + "GE": time.Minute, get("/"): time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			ln := serve(t.Context(), t, always(func(*Writer) {}))
			started := time.Now()
			_, _ = io.ReadAll(ln.dial(sent))
			if took := time.Since(started); took < want || took > want+time.Second {
				t.Errorf("%q: closed after %s; want %s", sent, took, want)
			}
		})
	}
}

func TestDrainingCompletesResponsesUntilTheContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		ln := serve(ctx, t, always(func(w *Writer) { _, _ = io.WriteString(w, "ok") }))
		idle := ln.dial(get("/"))
		busy := ln.dial(get("/"))
		late := ln.dial(get("/"))
		started := time.Now()
		_, _ = readBody(idle)
		synctest.Wait()
		_ = ln.Close()
		_, _ = io.ReadAll(idle)
		if all, _ := io.ReadAll(busy); !bytes.HasSuffix(all, []byte("ok")) || time.Since(started) > 0 {
			t.Errorf("got %q after %s; want the response and the end at once", all, time.Since(started))
		}
		cancel()
		synctest.Wait()
		if _, err := readBody(late); err == nil {
			t.Error("a connection outlives the context")
		}
	})
}

func TestClientNoticesAFailedResponse(t *testing.T) {
	for name, handler := range map[string]HandlerFunc{
		"too short": func(w *Writer) { w.Length = 1 },
		"too long": func(w *Writer) {
			w.Length = 1
			_, _ = io.WriteString(w, "ab")
		},
		"late refusal": func(w *Writer) {
			_, _ = w.Write(make([]byte, 2*bufferSize))
			w.Refuse(ErrTimeout)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			started := time.Now()
			if _, err := readBody(serve(t.Context(), t, always(handler)).dial(get("/"))); err == nil || time.Since(started) > 0 {
				t.Errorf("%s: %v after %s; want an error at once", name, err, time.Since(started))
			}
		})
	}
}

func TestContextEndsWhenTheClientLeaves(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	serveOn(t.Context(), t, ln, func(r *Request) Handler {
		return HandlerFunc(func(*Writer) {
			if r.URL.Path == "/wait" {
				<-r.Context().Done()
				close(ended)
			}
		})
	})
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(conn, get("/"))
	_, _ = readBody(conn)
	_, _ = io.WriteString(conn, get("/wait"))
	_ = conn.Close()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Error("the handler still waits")
	}
}

// An accepted head ends at the same byte for net/http, and means the same.
func FuzzRequest(f *testing.F) {
	f.Add(get("/a?b") + "GET")
	f.Add("GET http://o/a%41 HTTP/1.1\r\nHost: h\r\nA: 1\r\nConnection: x, Close\r\na:\t2 \r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\nx")
	f.Add("GET / HTTP/1.1\r\nhost:h\r\nA: b\n\r\n c\r\n\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		head, _ := (&clientConn{in: []byte(text)}).scanHead()
		r, err := parseRequest(t.Context(), head)
		if err != nil {
			return
		}
		path, _, _ := strings.Cut(r.RequestURI, "?")
		isBare := urltext.EscapeBarePercent(path) != path
		if isBare || r.Method == http.MethodConnect || r.ContentLength < 0 {
			return // net/http refuses the first, and the server refuses the others
		}
		in := bufio.NewReader(strings.NewReader(text))
		want, err := http.ReadRequest(in)
		if rest, _ := io.ReadAll(in); err != nil || head+string(rest) != text || !strings.HasPrefix(head, r.Method+" "+r.RequestURI+" ") {
			t.Fatalf("%q has the head %q; net/http leaves %q, %v", text, head, rest, err)
		}
		if r.URL.String() != want.URL.String() || r.Host != want.Host || r.ContentLength != want.ContentLength || (r.ProtoMinor > 0 && r.Close != want.Close) {
			t.Fatalf("%q is read as %+v; net/http has %+v", text, r, want)
		}
		for name, values := range r.Header {
			isFraming := name == "Content-Length" || name == "Transfer-Encoding" || name == "Connection"
			if !isFraming && !slices.Equal(values, want.Header[name]) {
				t.Fatalf("%q has %s: %q; net/http has %q", text, name, values, want.Header[name])
			}
		}
	})
}
