package http1

import (
	"strings"
	"testing"
)

func TestPathIsForwardedAsWritten(t *testing.T) {
	for target, want := range map[string]string{
		"/live/100%.flv?a=%": "/live/100%.flv?a=%", "/%41/%zz%.ts": "/%41/%zz%.ts",
		"/live/secret.flv#/a.flv": "/live/secret.flv%23/a.flv", // the origin would stop at the #
	} {
		r, err := parseRequest(t.Context(), "GET "+target+" HTTP/1.1\r\nHost: h\r\n\r\n")
		if err != nil || r.RequestURI != target {
			t.Fatalf("%s: %v, %v", target, r, err)
		}
		out := new(Client).Forward(&Request{Request: r}, r.URL.RawQuery)
		err = out.encode(originAddr)
		if err != nil || !strings.HasPrefix(string(out.wire), "GET "+want+" ") {
			t.Errorf("%s is sent as %q, %v; want %s", target, out.wire, err, want)
		}
	}
}
