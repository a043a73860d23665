//go:build full

package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// publishing reports whether app/name has a publisher, as the peer knows it.
func publishing(t *testing.T, peer *peertest.Peer, name string) func() bool {
	t.Helper()
	return func() bool { return peer.Placements(t)[name].Publishing }
}

func TestPublishedByRTMPPlaysByEveryProtocol(t *testing.T) {
	t.Parallel()
	peer := startPeer(t, startLAL(t, "lal1"), startLAL(t, "lal2"), startNginx(t, "nginx1"))
	const seconds = 3
	for _, app := range []string{"lal", "hls", "nginx"} {
		encode(t, "rtmp://"+peer.RTMP+"/"+app+"/cam")
	}
	for _, play := range []struct{ name, url, stream string }{
		{"RTMP of lal", "rtmp://" + peer.RTMP + "/lal/cam", "lal/cam"},
		{"HTTP-FLV of lal", "http://" + peer.HTTP + "/lal/cam.flv", "lal/cam"},
		{"HTTP-TS of lal", "http://" + peer.HTTP + "/lal/cam.ts", "lal/cam"},
		{"HLS of lal", "http://" + peer.HTTP + "/hls/cam.m3u8", "hls/cam"},
		{"RTMP of nginx", "rtmp://" + peer.RTMP + "/nginx/cam", "nginx/cam"},
		{"HLS of nginx", "http://" + peer.HTTP + "/nginx/cam.m3u8", "nginx/cam"},
	} {
		t.Run(play.name, func(t *testing.T) {
			waittest.Eventually(t, "publisher", publishing(t, peer, play.stream))
			if play.url[len(play.url)-5:] == ".m3u8" {
				awaitOK(t, play.url)
			}
			ordinary.requirePlays(t, play.url, seconds)
		})
	}
}

// readFLV reads n tags from a live stream.
func readFLV(t *testing.T, address string, n int) []mediatest.Tag {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	f, err := mediatest.NewFLVReader(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	tags := make([]mediatest.Tag, 0, n)
	for range n {
		tag, err := f.Next()
		if err != nil {
			t.Fatalf("%s after %d tags: %v", address, len(tags), err)
		}
		tags = append(tags, tag)
	}
	return tags
}

func TestMediaBytesAreThoseOfTheOrigin(t *testing.T) {
	t.Parallel()
	lal := startLAL(t, "lal1")
	peer := startPeer(t, lal)
	encode(t, "rtmp://"+peer.RTMP+"/lal/cam")
	waittest.Eventually(t, "publisher", publishing(t, peer, "lal/cam"))
	awaitOK(t, "http://"+lal.http+"/lal/cam.flv")
	const tags = 400
	straight := make(chan []mediatest.Tag, 1)
	go func() { straight <- readFLV(t, "http://"+lal.http+"/lal/cam.flv", tags) }()
	through := readFLV(t, "http://"+peer.HTTP+"/lal/cam.flv", tags)
	compareTags(t, <-straight, through)
}

// compareTags requires equal headers, and equal tags from the first common frame on.
func compareTags(t *testing.T, straight, through []mediatest.Tag) {
	t.Helper()
	key := func(tag mediatest.Tag) string { return fmt.Sprint(tag.Type, tag.Timestamp, string(tag.Data)) }
	split := func(tags []mediatest.Tag) (head, media []string) {
		for _, tag := range tags {
			if tag.Type == mediatest.TypeData || tag.Header() {
				head = append(head, key(tag))
			} else {
				media = append(media, key(tag))
			}
		}
		return head, media
	}
	headA, a := split(straight)
	headB, b := split(through)
	if !slices.Equal(headA, headB) {
		t.Errorf("headers through the peer differ from the origin's")
	}
	if from := slices.Index(a, b[0]); from >= 0 {
		a = a[from:]
	} else if from := slices.Index(b, a[0]); from >= 0 {
		b = b[from:]
	} else {
		t.Fatal("no common frame")
	}
	common := min(len(a), len(b))
	if common < 200 {
		t.Fatalf("only %d frames in common", common)
	}
	for i := range common {
		if a[i] != b[i] {
			t.Fatalf("tag %d of %d through the peer differs from the origin's", i, common)
		}
	}
}

func TestPublishedAtOnePeerPlaysAtAnother(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3, "-encrypt", "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=")
	register(t, f, "o1", "o2")
	encode(t, "rtmp://"+f.peers[0].RTMP+"/live/cam")
	for _, p := range f.peers[1:] {
		awaitOK(t, "http://"+p.HTTP+"/live/cam.flv")
		for _, play := range []string{"rtmp://" + p.RTMP + "/live/cam", "http://" + p.HTTP + "/live/cam.flv"} {
			ordinary.requirePlays(t, play, 2)
		}
	}
	// The playlist comes from one peer, its segments from the next.
	playlist := "http://" + f.peers[1].HTTP + "/live/cam.m3u8"
	awaitOK(t, playlist)
	where, err := url.Parse(playlist)
	if err != nil {
		t.Fatal(err)
	}
	children, _ := lines(t, where)
	if len(children) != 1 {
		t.Fatalf("master has %d children; want 1", len(children))
	}
	segments, _ := lines(t, children[0])
	if len(segments) == 0 {
		t.Fatal("no segments")
	}
	for i, segment := range segments {
		segment.Host = f.peers[(i+2)%3].HTTP
		if body := get(t, segment.String()); len(body) == 0 || len(body)%188 != 0 {
			t.Errorf("segment from peer %d has %d bytes; want packets of MPEG-TS", (i+2)%3+1, len(body))
		}
	}
}
