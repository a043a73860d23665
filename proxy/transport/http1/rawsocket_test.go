package http1

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/tlstest"
)

// serveTLS returns the client's end of a connection with TLS over TCP.
func serveTLS(t *testing.T, route func(*Request) Handler) *tlstest.Client {
	t.Helper()

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	near, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = near.Close() })

	far, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}

	client, server := tlstest.NewSite(t).Encrypt(t, near, far)
	tcp, _ := far.(*net.TCPConn)
	_ = tcp.SetWriteBuffer(8 << 10) // so that writes stop within a record
	_ = near.SetDeadline(time.Now().Add(time.Minute))
	serve(t.Context(), t, route).conns <- server
	return client
}

func TestLaterRequestsWithTLSLoseNoByte(t *testing.T) {
	text := strings.Repeat("0123456", 50_000)
	client := serveTLS(t, func(r *Request) Handler {
		size, _ := strconv.Atoi(r.URL.RawQuery)
		return HandlerFunc(func(w *Writer) { _, _ = io.WriteString(w, text[:size]) })
	})

	in := bufio.NewReader(client)
	for _, pipelined := range [][]int{{1}, {2}, {len(text), 3, 9000}, {4, 5, 6}} {
		for _, size := range pipelined { // each in two records, and some longer than one read
			_, _ = io.WriteString(client, "GET /?"+strconv.Itoa(size)+" HTTP/1.1\r\n")
			_, _ = io.WriteString(client, "Host: a\r\nCookie: "+text[:size%10_000]+"\r\n\r\n")
		}

		for _, size := range pipelined {
			response, err := http.ReadResponse(in, nil)
			if err != nil {
				t.Fatal(err)
			}

			body, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			if err != nil || string(body) != text[:size] {
				t.Fatalf("got %d bytes, %v; want the first %d of the text", len(body), err, size)
			}
		}
	}
}
