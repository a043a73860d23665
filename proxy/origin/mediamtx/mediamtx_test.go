package mediamtx_test

import (
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
)

// controlAPI has the answers of MediaMTX 1.17 at one address, shortened.
type controlAPI struct{ at string }

func (c controlAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	body := map[string]string{
		"/v3/paths/list": `{"itemCount":5,"pageCount":1,"items":[
			{"name":"cam","ready":true,"source":{"type":"rtspSource","id":""}},
			{"name":"live/a","available":true,"source":{"type":"rtmpConn","id":"c1"}},
			{"name":"slate","ready":true,"available":true,"online":false,"source":null},
			{"name":"broken","ready":false,"source":{"type":"rtspSource","id":""}},
			{"name":"door","ready":false,"source":null}]}`,
		"/v3/config/global/get": `{"hls":true,"hlsVariant":"mpegts"}`,
		"/v3/config/paths/list": `{"items":[{"name":"broken"},{"name":"door","sourceOnDemand":true},{"name":"~^x","runOnDemand":"a"}]}`,
	}[r.URL.Path]
	if r.URL.Host != c.at || (strings.HasSuffix(r.URL.Path, "/list") && r.URL.Query().Get("itemsPerPage") == "") {
		return &http.Response{StatusCode: http.StatusFound, Body: http.NoBody}, nil
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestStreamsComeFromTheControlAPI(t *testing.T) {
	all := []kind.Stream{{Path: "cam"}, {Path: "live/a", Publisher: "c1"}, {Path: "slate", Idle: true}, {Path: "door", Idle: true, OnDemand: true}}
	for name, c := range map[string]struct {
		rtmp    string
		api     []string
		control string
		want    []kind.Stream
	}{
		"second endpoint":              {"m:1", []string{"m:2", "m:3"}, "m:3", all},
		"only endpoint":                {"m:1", []string{"m:3"}, "m:3", all},
		"standard ports":               {"m:1935", []string{"m:8889"}, "m:9997", all},
		"another MediaMTX on its host": {"m:1936", []string{"m:8890"}, "m:9997", nil},
	} {
		origin := lb.Origin{Endpoints: lb.Endpoints{RTMP: []string{c.rtmp}, API: c.api}}
		var got []kind.Stream
		_, err := mediamtx.Kind{}.Streams(t.Context(), kind.Client{Origin: origin, Transport: controlAPI{c.control}}, func(s kind.Stream) {
			got = append(got, s)
		})
		if !slices.Equal(got, c.want) || errors.Is(err, kind.ErrUnsupported) != (c.want == nil) {
			t.Errorf("%s: streams = %v, %v; want %v", name, got, err, c.want)
		}
	}
}

func TestHLSCountsAsFragmentedUnlessTheControlAPISaysOtherwise(t *testing.T) {
	origin := lb.Origin{Endpoints: lb.Endpoints{API: []string{"m:2", "m:3"}}}
	greeting := kind.Greeting{Header: http.Header{"Server": {"mediamtx"}}}

	for control, want := range map[string]bool{"m:3": false, "off": true} {
		id, _ := mediamtx.Kind{}.Identify(t.Context(), kind.Client{Origin: origin, Transport: controlAPI{control}}, greeting)
		if got := (mediamtx.Kind{}).Dialect(id).FragmentedHLS; got != want {
			t.Errorf("Control API %s: fragmented = %t; want %t", control, got, want)
		}
	}
}
