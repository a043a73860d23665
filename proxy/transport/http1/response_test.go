package http1

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
)

const originAddr = "10.0.0.1:8080"

func responseFrom(text string) (*Response, error) {
	c := &originConn{in: bufio.NewReader(strings.NewReader(text)), addr: originAddr, secret: "10.0.0.1"}
	return c.readResponse(&OriginRequest{})
}

func TestResponseFraming(t *testing.T) {
	const ok, chunked = "HTTP/1.1 200 OK\r\n", "Transfer-Encoding: chunked\r\n"
	for text, want := range map[string]string{
		ok + "Content-Length: 2\r\n\r\nabc": "ab, keep-alive true",
		ok + "\r\nabc":                      "abc, keep-alive false",
		ok + chunked + "Content-Length: 1\r\n\r\n2\r\nab\r\n0\r\nA: b\r\n\r\n": "ab, keep-alive true",
		ok + "Connection: a\r\nConnection: Close\r\nContent-Length: 0\r\n\r\n": ", keep-alive false",
		"HTTP/1.0 200\ncontent-length:1\n\na":                                  "a, keep-alive false",
		"HTTP/1.1 103 \r\n\r\nHTTP/1.1 304 \r\nContent-Length: 5\r\n\r\n":      ", keep-alive true",
		ok + "Content-Length: 2\r\n\r\na":                                      "error",
		ok + "Content-Length: +1\r\n\r\na":                                     "error",
		ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab":                "error",
		ok + "Transfer-Encoding: gzip\r\n\r\n":                                 "error",
		ok + chunked + "\r\n0\r\n":                                             "error",
		ok + "A: b\rSet-Cookie: c\r\n\r\n":                                     "error",
	} {
		got := "error"
		if r, err := responseFrom(text); err == nil {
			if body, err := io.ReadAll(r); err == nil {
				got = fmt.Sprintf("%s, keep-alive %t", body, r.keepAlive)
			}
		}
		if got != want {
			t.Errorf("%q: %s; want %s", text, got, want)
		}
	}
}

func TestOnlyEndToEndFieldsReachTheClient(t *testing.T) {
	r, err := responseFrom("HTTP/1.1 200 OK\r\nConnection: x-a\r\nX-A: 1\r\nx-b: \t2 \r\nKeep-Alive: 1\r\nServer: s\r\n" +
		"X-Host: 10.0.0.1\r\nAccess-Control-Max-Age: 1\r\nLocation: http://" + originAddr + "/a\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := r.AppendHeader(nil), (Header{{"X-B", "2"}, {"Access-Control-Max-Age", "1"}, {"Location", "/a"}}); !slices.Equal(got, want) {
		t.Errorf("header = %v; want %v", got, want)
	}
}

// net/http reads the same status, fields and body.
func FuzzResponse(f *testing.F) {
	f.Add("HTTP/1.1 200 OK\r\nContent-Type: a/b\r\nContent-Length: 3\r\nConnection: keep-alive\r\n\r\nabc")
	f.Add("HTTP/1.0 404 \r\ncontent-type:a\r\nX-A: \t b\r\nX-A: c\r\n\r\nabc")
	f.Add("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := responseFrom(text)
		if err != nil || got.Header.Get("Trailer") != "" { // trailers are dropped unchecked
			return
		}
		want, err := http.ReadResponse(bufio.NewReader(strings.NewReader(text)), nil) //nolint:bodyclose // a string
		if err != nil {
			t.Fatalf("%q is accepted; net/http says %v", text, err)
		}
		if want.StatusCode < http.StatusOK || want.StatusCode > 599 {
			return // got is the response after it
		}
		body, err := io.ReadAll(got)
		wantBody, wantErr := io.ReadAll(want.Body)
		if got.Status != want.StatusCode || !bytes.Equal(body, wantBody) || (wantErr == nil && err != nil) {
			t.Fatalf("%q: %d, %q, %v; want %d, %q, %v", text, got.Status, body, err, want.StatusCode, wantBody, wantErr)
		}
		got.Header.Del("Connection", "Content-Length", "Transfer-Encoding", "Trailer") // net/http consumes these
		for _, field := range got.Header {
			if !slices.Contains(want.Header[field.Name], field.Value) {
				t.Fatalf("%q: net/http lacks %v", text, field)
			}
		}
	})
}
