package channel_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/proxy/channel"
	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
)

func TestFetchFLV(t *testing.T) {
	tags := []splice.Message{
		{Type: splice.Video, Timestamp: 1 << 25, Data: bytes.Repeat([]byte{0x17}, 200_000)},
		{Type: splice.Audio, Timestamp: 7, Data: []byte("\xaf\x01")},
	}
	body := flv.AppendTag(flv.AppendTag(flv.AppendHeader(nil, flv.Audio|flv.Video), tags[0]), tags[1])
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/live", http.StatusFound)
		case "/away":
			http.Redirect(w, r, "http://forbidden.invalid/live?key=SECRET", http.StatusFound)
		case "/circle":
			http.Redirect(w, r, "/circle", http.StatusFound)
		case "/file":
			_, _ = w.Write(body[:100])
		case "/live":
			if r.Referer() == "" {
				_, _ = w.Write(body)
			}
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != server.Listener.Addr().String() {
			return nil, errors.New("not allowed")
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	fetch := func(path string) (channel.Source, error) {
		return channel.FetchFLV(t.Context(), dial, input(t, server.URL+path+"?key=SECRET").Address)
	}

	for path, want := range map[string]string{"/away": "not allowed", "/circle": "circle", "/file": "no live stream", "/other": "404 Not Found"} {
		_, err := fetch(path)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "SECRET") {
			t.Errorf("%s: %v; want %q", path, err, want)
		}
	}

	source, err := fetch("/moved")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = source.Close() }()
	var got []splice.Message
	for err == nil {
		var m splice.Message
		m, err = source.Next()
		got = append(got, m)
	}
	if len(got) != 4 || !errors.Is(err, io.EOF) {
		t.Fatalf("%d messages, then %v; want the header and two tags", len(got)-1, err)
	}
	for i, want := range tags {
		if m := got[1+i]; m.Type != want.Type || m.Timestamp != want.Timestamp || !bytes.Equal(m.Data, want.Data) {
			t.Errorf("tag %d has changed", i)
		}
	}
}
