package hop_test

import (
	"net/http"
	"net/url"
	"testing"

	"srsx/proxy/transport/hop"
)

func TestOnlyTheMarkLeavesTheQuery(t *testing.T) {
	for query, want := range map[string]string{
		"": "", hop.Located: "", "a=%2f&&b&" + hop.Located + "&_HLS_msn=3": "a=%2f&&b&_HLS_msn=3", "x=" + hop.Located: "x=" + hop.Located,
	} {
		r := &http.Request{URL: &url.URL{RawQuery: query}}
		if stays := hop.TakeLocated(r); r.URL.RawQuery != want || stays != (query != want) {
			t.Errorf("%q becomes %q, stays: %v; want %q", query, r.URL.RawQuery, stays, want)
		}
	}
}
