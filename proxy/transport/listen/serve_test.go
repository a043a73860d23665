package listen_test

import (
	"bytes"
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"testing"
	"time"

	"srsx/proxy/transport/listen"
	"srsx/test/kit/waittest"
)

// `srsx leave` is such a request.
func TestRequestThatEndsTheProcessIsAnswered(t *testing.T) {
	t.Parallel()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		end()
		<-r.Context().Done()
		waittest.Within(t, 10*time.Second, "the port is closed", func() bool {
			conn, refused := net.Dial("tcp", ln.Addr().String())
			if refused == nil {
				_ = conn.Close()
			}
			return refused != nil
		})
		_, _ = io.WriteString(w, "done")
	})}
	served := make(chan error, 1)
	go func() { served <- listen.ServeHTTP(ctx, ln, server) }()
	response, err := http.Get("http://" + ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); string(body) != "done" {
		t.Errorf("the answer is %q, %v; want it whole", body, err)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

func TestHealthCheckOfATLSPortLogsNothing(t *testing.T) {
	var logged bytes.Buffer
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	config, _ := tlsConfigs(t)
	ln := newListener(t, listen.Config{TLS: config, OnlyTLS: true})
	conn, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, _ = conn.Write([]byte{22, 3, 1}) // the start of a hello
	_ = conn.Close()
	err = listen.ServeHTTP(t.Context(), ln, &http.Server{ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
		_ = ln.Close()
		return ctx
	}})
	if err != nil || logged.Len() > 0 {
		t.Errorf("ServeHTTP = %v and logs %q", err, &logged)
	}
}
