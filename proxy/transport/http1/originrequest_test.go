package http1

import (
	"bytes"
	"net/http"
	"net/url"
	"testing"

	"golang.org/x/net/http/httpguts"
)

func FuzzRequestIsEncodedAsByNetHTTP(f *testing.F) {
	for _, host := range []string{"", "a.example:80", "bücher.example", "[fe80::1%en0]:80", "a\r\nb: c"} {
		f.Add(host, "/live/a b.m3u8", "a=1")
	}
	f.Add("a", "/", "a\r\nb: c")

	f.Fuzz(func(t *testing.T, host, path, query string) {
		ours := OriginRequest{URL: &url.URL{Path: path, RawQuery: query}, Host: host, Header: Header{{"User-Agent", "a"}, {"Content-Length", "5"}}}
		err := ours.encode(originAddr)

		// x/net is stricter about international names than its older copy in net/http.
		ascii, hostErr := httpguts.PunycodeHostPort(host)
		if hostErr != nil || (ascii == "" && host != "") {
			if err == nil && !bytes.Contains(ours.wire, []byte("Host: \r\n")) {
				t.Errorf("the invalid host %q is sent as %q", host, ours.wire)
			}
			return
		}

		var want bytes.Buffer
		theirs := http.Request{URL: ours.URL, Host: ascii, Header: ours.Header.standard()}
		wantErr := theirs.Write(&want)
		if (err == nil) != (wantErr == nil) || string(ours.wire) != want.String() {
			t.Errorf("got %q, %v; want %q, %v", ours.wire, err, &want, wantErr)
		}
	})
}

func TestFieldCannotStartAnotherLine(t *testing.T) {
	out := OriginRequest{URL: &url.URL{Path: "/"}, Header: Header{{"Referer", "a\r\nAuthorization: b"}}}
	if out.encode(originAddr) == nil {
		t.Errorf("sent %q", out.wire)
	}
}
