package hls_test

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/transport/http1"
)

func TestRememberedHintOpensNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // nothing is forgotten meanwhile
		var key link.Key
		streams := route.Streams{HintKey: func() link.Key { return key }, Guarded: func() bool { return true }}
		opens := func(file, hint string) bool {
			found, _ := streams.Route(&http1.Request{Request: httptest.NewRequest(http.MethodGet, file+"?srsx="+hint, http.NoBody)}, false)
			return found.Hinted
		}

		hint := key.Seal(link.Hint{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}}, "/live/s", time.Now())
		if !opens("/live/s", hint) || opens("/live/s", hint[1:]) {
			t.Error("want only the whole hint to open its file")
		}

		for n := range 5000 { // some share its place in the memory
			if opens("/live/s"+strconv.Itoa(n), hint) {
				t.Fatal("the hint opens another file")
			}
		}

		key[0]++
		if opens("/live/s", hint) {
			t.Error("the hint outlives its key")
		}
	})
}
