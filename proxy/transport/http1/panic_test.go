package http1

import (
	"io"
	"net"
	"testing"
	"testing/synctest"

	"srsx/test/kit/proxytest"
)

// Serve returns only if the server has counted the victim's connection as closed, and only once.
func TestPanicEndsOneConnection(t *testing.T) {
	for name, victim := range map[string]HandlerFunc{
		"handler":  func(*Writer) { panic("test") },
		"hijacker": func(w *Writer) { w.Hijack(func(net.Conn, func()) { panic("test") }) },
		"hijacker that is done": func(w *Writer) {
			w.Hijack(func(_ net.Conn, done func()) {
				done()
				panic("test")
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			ln := serve(t.Context(), t, func(r *Request) Handler {
				if r.URL.Path == "/victim" {
					return victim
				}
				return HandlerFunc(func(*Writer) {})
			})
			if got, err := io.ReadAll(ln.dial(get("/victim"))); len(got) > 0 || err != nil {
				t.Errorf("%s: got %q, %v; want only the end", name, got, err)
			}
			if _, err := readBody(ln.dial(get("/"))); err != nil {
				t.Errorf("%s: the next client: %v", name, err)
			}
			recorded.RequireOne(t, "panic_test.go")
		})
	}
}
