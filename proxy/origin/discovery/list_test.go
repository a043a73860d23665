package discovery_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/discovery"
	"srsx/test/kit/proxytest"
)

// fixedAPI answers one request with a body.
type fixedAPI struct{ body io.Reader }

func (a fixedAPI) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(a.body)}, nil
}

func listOf(t *testing.T, body io.Reader) (listing discovery.Listing, err error) {
	t.Helper()
	run(t, func(f *fleet) { // the fake clock keeps a slow host from timing out
		finder := discovery.New(discovery.Config{
			Balancer: f, StreamOf: identify.VHosts{}.StreamOf, Transport: fixedAPI{body}, Credentials: func(lb.Origin) string { return "" },
			Profile: profileOfSRS,
		})
		listing, err = finder.List(f.t.Context(), lb.Origin{ID: "a", Endpoints: lb.Endpoints{API: []string{"a"}}})
	})
	return listing, err
}

func TestAnOversizedListIsRefusedCheaply(t *testing.T) {
	const size = 24 << 20
	for name, entries := range map[string]string{
		"empty entries": strings.Repeat(`{},`, size/3) + `{}`,
		"nulls":         strings.Repeat(`null,`, size/5) + `null`,
		"one entry":     `{"name":"` + strings.Repeat("n", size) + `"}`,
		"long entries":  strings.Repeat(`{"x":"`+strings.Repeat("x", 1000)+`"},`, 40_000) + `{}`,
	} {
		t.Run(name, func(t *testing.T) {
			body := strings.NewReader(`{"code":0,"streams":[` + entries + `]}`)
			proxytest.AllocatesAtMost(t, size, func() {
				_, err := listOf(t, body)
				if !discovery.HasNoList(err) || !strings.Contains(err.Error(), "too large") {
					t.Errorf("List = %v; want a refusal of the size", err)
				}
			})
		})
	}
}

func TestFiftyThousandStreamsAreListed(t *testing.T) {
	const count = 50_000
	entries := make([]string, count)
	for i := range entries {
		entries[i] = fmt.Sprintf(`{"id":"vid-%07d","name":"cam%[1]d","vhost":"vid-1","app":"live","tcUrl":"rtmp://h/live","url":"/live/cam%[1]d",`+
			`"kbps":{"recv_30s":1,"send_30s":0},"publish":{"active":true,"cid":"c%07[1]d"},"video":{"codec":"HEVC"},"audio":null}`, i)
	}
	listing, err := listOf(t, strings.NewReader(`{"streams":[`+strings.Join(entries, ",")+`],"code":0,"server":"s","more":[{}]}`))
	if err != nil || len(listing.Streams()) != count || listing.Server != "s" {
		t.Errorf("List = %d streams of server %q, %v", len(listing.Streams()), listing.Server, err)
	}
}

func TestOnlyAWholeListCounts(t *testing.T) {
	const start = `{"code":0,"streams":[{"app":"live","name":"cam","publish":{"active":true}}`
	for _, body := range []string{"", "<html>", `[]`, `{"code":0}`, `{"code":0,"streams":null}`, `{"code":1,"streams":[]}`, start, start + "]"} {
		_, err := listOf(t, strings.NewReader(body))
		if !discovery.HasNoList(err) {
			t.Errorf("List of %s = %v; want no list", body, err)
		}
	}
	_, err := listOf(t, io.MultiReader(strings.NewReader(start), iotest.ErrReader(io.ErrUnexpectedEOF)))
	if !errors.Is(err, io.ErrUnexpectedEOF) || discovery.HasNoList(err) {
		t.Errorf("List on a broken connection = %v; want an error that passes", err)
	}
}
