package hls_test

import (
	"io"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	"srsx/test/kit/httpporttest"
)

func TestLastPlaylistReplacesOneThatBreaksOff(t *testing.T) {
	t.Parallel()
	const text = "#EXTM3U\n#EXT-X-TARGETDURATION:60\n#EXTINF:2,\ns-1.ts\n"

	var missing atomic.Int64 // bytes
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", strconv.Itoa(len(text)))
		_, _ = io.WriteString(w, text[:len(text)-int(missing.Load())])
	}))
	p.Read(t, "/live/s.m3u8")

	for _, sent := range []int{0, 3, 20} {
		missing.Store(int64(len(text) - sent))
		if got := p.Read(t, "/live/s.m3u8"); len(httpporttest.URIs(got)) != 1 {
			t.Errorf("after %d bytes from the origin, got\n%swant the last playlist", sent, got)
		}
	}
}
