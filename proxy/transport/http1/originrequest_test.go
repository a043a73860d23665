package http1

import (
	"bytes"
	"net/http"
	"net/url"
	"testing"
)

func FuzzRequestIsEncodedAsByNetHTTP(f *testing.F) {
	for _, host := range []string{"", "a.example:80", "bücher.example", "[fe80::1%en0]:80", "a\r\nb: c"} {
		f.Add(host, "/live/a b.m3u8", "a=1")
	}
	f.Add("a", "/", "a\r\nb: c")

	f.Fuzz(func(t *testing.T, host, path, query string) {
		ours := OriginRequest{URL: &url.URL{Path: path, RawQuery: query}, Host: host, Header: Header{{"User-Agent", "a"}, {"Content-Length", "5"}}}
		err := ours.encode(originAddr)

		const maxHost = 253 // bytes; RFC 1035 section 2.3.4
		if err != nil && len(host) > maxHost {
			return // x/net refuses such a name, and the older copy in net/http does not
		}

		var want bytes.Buffer
		theirs := http.Request{URL: ours.URL, Host: host, Header: ours.Header.standard()}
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
