//go:build full

package spelling

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// origin is a running product with its live streams. It judges the attempts.
type origin struct {
	product
	*realorigin.Origin

	sources map[stream]string   // the origin's own name for each live stream
	hls     map[stream][]string // for each live stream, its playlists and then a segment, as values of address.file

	mu       sync.Mutex
	reported map[direction][]string // guarded by mu; the source of each client so far
}

func startOrigin(t *testing.T, p product) *origin {
	o := &origin{
		product:  p,
		sources:  make(map[stream]string),
		hls:      make(map[stream][]string),
		reported: make(map[direction][]string),
	}
	reports := httptest.NewServer(http.HandlerFunc(o.record))
	t.Cleanup(reports.Close)

	o.Origin = realorigin.Start(t, p.program, strings.ReplaceAll(p.config, "{reports}", reports.URL+"/report"))
	must(t, os.Mkdir(filepath.Join(o.HTML, "org"), 0o700)) // nginx-rtmp creates only the last folder of a path

	for _, s := range p.streams {
		o.feedRTMP(t, s)
		o.learnSource(t, s)
	}
	if o.speaks(srtPlay) {
		for _, s := range p.streams {
			o.feedSRT(t, s.numbered(srtNumber))
		}
	}
	if o.speaks(hlsPlaylist) {
		for _, s := range p.streams {
			o.learnFiles(t, s)
		}
	}
	return o
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func exists(file string) bool {
	_, err := os.Stat(file)
	return err == nil
}

func (o *origin) speaks(p *protocol) bool { return slices.Contains(o.protocols, p) }

func (o *origin) guardedStreams() []stream {
	return slices.DeleteFunc(slices.Clone(o.streams), func(s stream) bool { return !s.guarded })
}

// record admits every client of the origin, and notes the stream that the origin has chosen for it.
func (o *origin) record(w http.ResponseWriter, r *http.Request) {
	content, _ := io.ReadAll(r.Body)
	body := string(content)
	d := publish // nginx-rtmp reports only publishers
	isPlayer := strings.Contains(body, `"action":"on_play"`) || strings.Contains(body, `"action":"read"`)
	if isPlayer {
		d = play
	}
	o.mu.Lock()
	o.reported[d] = append(o.reported[d], o.source(body))
	o.mu.Unlock()
	_, _ = io.WriteString(w, "0")
}

func (o *origin) reports(d direction) []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.reported[d]
}

// learnSource waits for the origin's name for the newest live stream. SRS 5 calls live/john.doe "/live/john".
func (o *origin) learnSource(t *testing.T, s stream) {
	waittest.Within(t, controlTimeout, "the origin reports the publisher of "+s.short(), func() bool {
		sources := slices.Compact(slices.Clone(o.reports(publish)))
		if len(sources) <= len(o.sources) {
			return false
		}
		o.sources[s] = sources[len(sources)-1]
		return true
	})
}

// learnFiles follows a stream's playlist to a segment, since each origin names these files differently.
func (o *origin) learnFiles(t *testing.T, s stream) {
	if s == longName || s.outsideASCII() { // not every origin serves these by HLS
		o.hls[s] = o.hls[cam]
		return
	}
	var targets []string
	waittest.Within(t, controlTimeout, "the origin serves HLS of "+s.short(), func() bool {
		targets, _ = o.followPlaylist(t.Context(), o.Ports, s)
		return targets != nil
	})

	// Newer MediaMTX serves no segment without a session of that very stream, so no spelling can reach one.
	if strings.Contains(targets[len(targets)-1], "session=") {
		o.protocols = slices.DeleteFunc(slices.Clone(o.protocols), func(p *protocol) bool { return p.segment })
	}

	for _, target := range targets {
		target, _, _ = strings.Cut(target, "?")
		o.hls[s] = append(o.hls[s], strings.TrimPrefix(target, "/"+s.address(hlsPlaylist).path()))
	}
	o.hls[s] = slices.Compact(o.hls[s])
	if o.writesHLS && !exists(o.playlistFile(s)) {
		t.Fatalf("the origin did not write %s", o.playlistFile(s))
	}
}

// followPlaylist plays a stream by HLS with the key, at the origin or at a peer in front of it.
func (o *origin) followPlaylist(ctx context.Context, at *peertest.Ports, s stream) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, controlTimeout)
	defer cancel()
	a := s.address(hlsPlaylist)
	a.file = o.playlist
	a.params = []string{"key=" + play.key()}
	return follow(ctx, call{to: at, from: keyHolder, fields: a.fill(hlsPlaylist.plain[0], ""), marker: s.marker()})
}

func (o *origin) playlistFile(s stream) string { return filepath.Join(o.HTML, s.String()+o.playlist) }

// otherPlaylist returns the address that the origin lacks, and from which a peer redirects.
func (o *origin) otherPlaylist() string {
	if o.playlist == ".m3u8" {
		return "/index.m3u8"
	}
	return ".m3u8"
}

// files returns the values of address.file for a stream. There is at least one.
func (o *origin) files(p *protocol, s stream) []string {
	hls := o.hls[s]
	switch {
	case p == httpFLV:
		return []string{".flv"}
	case p == httpTS:
		return []string{".ts"}
	case p == hlsPlaylist:
		return slices.Concat(hls[:len(hls)-1], []string{o.otherPlaylist()})
	case p.segment:
		return hls[len(hls)-1:]
	default:
		return []string{""}
	}
}

// attached reports whether the origin gave the client of an idle stream that stream.
func (o *origin) attached(a *attempt) bool {
	return slices.Contains(o.reports(a.protocol.direction), withNumber(o.sources[a.base], a.number))
}

// evidence says how the client of an idle stream has reached a guarded stream. It is empty if the client has not.
func (o *origin) evidence(a *attempt) string {
	inGuardedApp := func(source string) bool {
		return strings.HasPrefix(source, path.Dir(o.sources[paid])+"/") && strings.Contains(source, a.number)
	}
	publishesFiles := a.protocol.direction == publish && o.writesHLS
	switch {
	case o.attached(a):
		return "the origin attached it to the stream"
	case slices.ContainsFunc(o.reports(a.protocol.direction), inGuardedApp):
		return "the origin attached it to a stream of the guarded app"
	case publishesFiles && exists(o.playlistFile(a.stream())):
		return "the origin wrote the stream's playlist for it"
	default:
		return ""
	}
}
