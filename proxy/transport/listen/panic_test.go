package listen_test

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/pires/go-proxyproto"

	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/proxytest"
)

// With one turn, the second handshake shows that the first has given its turn back.
func TestPanicEndsOneHandshake(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	hellos := make(chan string, 2)
	config := &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		hellos <- hello.ServerName
		if hello.ServerName == "victim" {
			panic("test")
		}
		return nil, io.EOF
	}}
	ln := newListener(t, listen.Config{TLS: tlsconn.NewServer(tlsconn.Config{TLS: config, Turns: 1})})
	for _, name := range []string{"victim", "neighbour"} {
		dialer := &net.Dialer{Timeout: proxytest.Timeout}
		_, err := tls.DialWithDialer(dialer, "tcp", ln.Addr().String(), &tls.Config{ServerName: name})
		if len(hellos) != 1 {
			t.Fatalf("%s got no turn: %v", name, err)
		}
		<-hellos
	}
	recorded.RequireOne(t, t.Name())
}

func TestPanicEndsOneHTTPRequest(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	mux := http.NewServeMux()
	mux.HandleFunc("/victim", func(http.ResponseWriter, *http.Request) { panic("test") })
	mux.HandleFunc("/aborts", func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	mux.HandleFunc("/works", func(http.ResponseWriter, *http.Request) {})
	ln := newListener(t, listen.Config{})
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error)
	go func() { served <- listen.ServeHTTP(ctx, ln, &http.Server{Handler: mux}) }()
	for _, path := range []string{"/victim", "/aborts", "/works"} {
		response, err := http.Get("http://" + ln.Addr().String() + path)
		if err == nil {
			_ = response.Body.Close()
		}
		if (err == nil) != (path == "/works") {
			t.Errorf("GET %s: %v", path, err)
		}
	}
	recorded.RequireOne(t, t.Name())
	cancel()
	if err := <-served; err != nil {
		t.Errorf("ServeHTTP: %v", err)
	}
}

type panickingConn struct{ net.Conn }

func (panickingConn) Read([]byte) (int, error) { panic("test") }

func TestPanicInAProxyHeaderClosesTheConnection(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	client, server := net.Pipe()
	_ = client.SetDeadline(time.Now().Add(proxytest.Timeout))
	conn := listen.ProxiedConn{Conn: proxyproto.NewConn(panickingConn{server})}
	if conn.RemoteAddr() == nil {
		t.Error("RemoteAddr = nil; want the sender")
	}
	if _, err := io.ReadAll(client); err != nil {
		t.Errorf("the client got %v; want the end", err)
	}
	recorded.RequireOne(t, "panickingConn.Read")
}
