package live_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/transport/hop"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

func TestLiveFLVPassesTagByTag(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	p.Publish(t, "s")
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, p.URL+"/live/s.flv?token=a%2Bb&x", http.NoBody)
	request.Header.Set("X-Forwarded-For", "1.2.3.4")
	response, err := p.Client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != "video/x-flv" {
		t.Fatalf("status %d, type %q", response.StatusCode, response.Header.Get("Content-Type"))
	}
	tags, err := mediatest.NewFLVReader(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	var last uint32
	for frames := 0; frames < 30; {
		tag, err := tags.Next()
		if err != nil {
			t.Fatal(err)
		}
		if name, n, ok := mediatest.PatternFrame(tag); ok {
			if name != "s" || (frames > 0 && n != last+1) {
				t.Fatalf("frame %d of %q follows %d", n, name, last)
			}
			last = n
			frames++
		}
	}
	seen := p.Origin.Seen("http")[0].Request
	if seen.URL.RawQuery != "token=a%2Bb&x" {
		t.Errorf("origin saw query %q; want it unchanged", seen.URL.RawQuery)
	}
	if got := seen.Header.Get("X-Forwarded-For"); got != "0.0.0.0" {
		t.Errorf("origin saw X-Forwarded-For %q; want no address from a web server that is not trusted", got)
	}
	if got := seen.Header.Get(hop.Header); got != "n1" {
		t.Errorf("hop mark = %q; want n1", got)
	}
	if seen.Host != strings.TrimPrefix(p.URL, "http://") {
		t.Errorf("origin saw host %q; want the client's own", seen.Host)
	}
}

func TestLiveHeaderIsSentBeforeTheFirstByteOfMedia(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "video/x-flv")
		w.WriteHeader(http.StatusOK)
		_ = http.NewResponseController(w).Flush()
		<-release
	}))
	defer close(release)
	_, reader := p.Raw(t, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := http.ReadResponse(reader, nil); err != nil { //nolint:bodyclose // ends with the connection
		t.Errorf("no header while the origin has no media yet: %v", err)
	}
}

// The player can come back at once and finds the stream where it is by then.
func TestForgetBeforeTheResponseIsRetryable(t *testing.T) {
	t.Parallel()
	asked := make(chan struct{})
	p := httpporttest.Start(t, httpporttest.Answer(func(_ http.ResponseWriter, r *http.Request) {
		close(asked)
		<-r.Context().Done()
	}))
	go func() {
		<-asked
		if err := p.Balancer.Forget(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}); err != nil {
			t.Errorf("Forget: %v", err)
		}
	}()
	_, reader := p.Raw(t, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n")
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" {
		t.Errorf("answer = %s, Retry-After %q; want 503 with it", response.Status, response.Header.Get("Retry-After"))
	}
}

// A player gets its origin's answer or a refusal, at whichever moment the stream ends.
func TestForgetDuringTheResponseGivesNoEmpty200(t *testing.T) {
	t.Parallel()
	var p *httpporttest.Peer
	p = httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "video/x-flv")
		_ = http.NewResponseController(w).Flush()
		name := strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/live/"), ".flv")
		err := p.Balancer.Forget(r.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name})
		if err != nil && !errors.Is(err, lb.ErrClosed) { // the last player may not have waited for it
			t.Errorf("Forget: %v", err)
		}
		<-r.Context().Done()
	}))
	for i := range 1000 {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fmt.Sprintf("%s/live/s%d.flv", p.URL, i), http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := p.Client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode == http.StatusOK && response.Header.Get("Content-Type") != "video/x-flv" {
			t.Fatalf("answer %d = %s, %v; want the origin's or a refusal", i, response.Status, response.Header)
		}
	}
}

func TestClientNoticesATruncatedLiveBody(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, _ := http.NewResponseController(w).Hijack()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n100\r\nha")
		_ = conn.Close()
	}))
	_, reader := p.Raw(t, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n")
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	if body, err := io.ReadAll(response.Body); err == nil {
		t.Errorf("body %q ends as if it were whole", body)
	}
}

func TestLiveBodiesOfEachKind(t *testing.T) {
	t.Parallel()
	p := httpporttest.Start(t, origintest.Script{})
	p.Publish(t, "s")
	for ext, kind := range map[string]string{".ts": "video/MP2T", ".mp3": "audio/mp3", ".aac": "audio/x-aac"} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, p.URL+"/live/s"+ext, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		response, err := p.Client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != http.StatusOK || response.Header.Get("Content-Type") != kind {
			t.Errorf("%s: status %d, type %q; want 200 and %s", ext, response.StatusCode, response.Header.Get("Content-Type"), kind)
		}
		want := string(origintest.Segment("live/s", 0)[:40*188]) // its packets are numbered as those of a live body
		got := make([]byte, len(want))
		_, err = io.ReadFull(response.Body, got)
		if err != nil || string(got) != want {
			t.Errorf("%s: read %v; want the origin's bytes", ext, err)
		}
		if open := p.Router.Sessions(); len(open) != 1 || string(open[0].Kind) != ext[1:] {
			t.Errorf("%s: sessions %+v; want one of its kind", ext, open)
		}
		_ = response.Body.Close()
		waittest.Eventually(t, "the session ends with its player", func() bool { return p.Sessions() == 0 })
	}
}

// Bytes after a live request would reach the origin as an unchecked request.
func TestBytesAfterALiveRequestReachNoOrigin(t *testing.T) {
	t.Parallel()
	received := make(chan string, 1)
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) {
		conn, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n")
		more, _ := io.ReadAll(conn)
		received <- string(more)
	}))
	p.Place(t, "s")
	const another = "GET /live/other.flv HTTP/1.1\r\nHost: h\r\n\r\n"
	conn, reader := p.Raw(t, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n"+another)
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.ReadFull(response.Body, make([]byte, 5))
	if err != nil {
		t.Fatalf("no media: %v", err)
	}
	_, err = io.WriteString(conn, another)
	if err != nil {
		t.Fatal(err)
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
	select {
	case more := <-received:
		if more != "" {
			t.Errorf("the origin gets %q behind the request; want nothing", more)
		}
	case <-time.After(proxytest.Timeout):
		t.Error("the origin's connection outlasts the client")
	}
}

func TestPlayerThatLeavesIsNoticedOnASilentStream(t *testing.T) {
	t.Parallel()
	gone := make(chan struct{})
	p := httpporttest.Start(t, httpporttest.Answer(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "FLV")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		close(gone)
	}))
	conn, reader := p.Raw(t, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := http.ReadResponse(reader, nil); err != nil { //nolint:bodyclose // ends with the connection
		t.Fatal(err)
	}
	_ = conn.Close()
	select {
	case <-gone:
	case <-time.After(proxytest.Timeout):
		t.Errorf("upstream still open after %s", proxytest.Timeout)
	}
	waittest.Eventually(t, "the log says that the client was done", func() bool {
		return len(p.Log.Lines("session ended", "client done")) == 1
	})
}
