package hls_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
)

func TestHostilePlaylistsEnd(t *testing.T) {
	const broken = -1
	comment := "#" + strings.Repeat("x", 98) + "\n"
	var peers []*httpporttest.Peer
	var cases []func()
	for name, c := range map[string]struct {
		playlist string
		length   bool // send Content-Length
		want     int
	}{
		"10 MB":                    {strings.Repeat(comment, 100_000), false, broken},
		"10 MB, announced":         {strings.Repeat(comment, 100_000), true, 502},
		"very many lines":          {strings.Repeat("a\n", 100_000), false, 200},
		"many folders":             {manyFolders(10_000), false, 200},
		"no newline":               {strings.Repeat("a", 1<<20), false, 502},
		"no newline after a while": {strings.Repeat(comment, 20_000) + strings.Repeat("a", 1<<20), false, broken},
		"one tag":                  {"#EXT-X-KEY:" + strings.Repeat(`URI="a",`, 100_000), false, 502},
		"zeros":                    {strings.Repeat("\x00", 1<<20), false, 502},
	} {
		body := "#EXTM3U\n" + c.playlist
		p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
			if c.length {
				w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			}
			w.Header().Set("Connection", "close") // none is left in the pool
			_, _ = io.WriteString(w, body)
		}))
		peers = append(peers, p)
		cases = append(cases, func() {
			response, _, err := p.Try(t, http.MethodGet, "/live/s.m3u8")
			status := response.StatusCode
			if err != nil && status == http.StatusOK {
				status = broken
			}
			if status != c.want {
				t.Errorf("%s: status %d, %v; want %d", name, status, err, c.want)
			}
		})
	}
	httpporttest.RunWithoutLeaks(t, peers, cases)
}

func manyFolders(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "%x/\n", i)
	}
	return b.String()
}

// A viewer costs two buffers, however long the playlist becomes with hints.
func TestManyViewersOfAHostilePlaylistTakeLittleMemory(t *testing.T) {
	const viewers, each = 30, 512 << 10 // bytes: sockets and goroutines on both sides included
	hostile := append([]byte("#EXTM3U\n"), bytes.Repeat([]byte("a\n"), (4<<20-100)/2)...)
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(hostile) })})
	p := httpporttest.StartWith(t, httpporttest.Setup{Origins: []*origintest.Origin{origin}})
	before := proxytest.Measure(t)
	var bodies []io.ReadCloser
	for range viewers {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.URL+"/live/s.m3u8", http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := p.Client.Do(request) //nolint:bodyclose // below
		if err != nil {
			t.Fatal(err)
		}
		bodies = append(bodies, response.Body)
	}
	if now := proxytest.Measure(t); now.Heap > before.Heap+viewers*each {
		t.Errorf("%d viewers take %d MB; want at most %d", viewers, (now.Heap-before.Heap)>>20, viewers*each>>20)
	}
	// Each gets all of it.
	var reading sync.WaitGroup
	for _, body := range bodies {
		reading.Go(func() {
			defer body.Close()
			if n, err := io.CopyN(io.Discard, body, 5<<20); err != nil {
				t.Errorf("after %d bytes: %v", n, err)
			}
		})
	}
	reading.Wait()
}
