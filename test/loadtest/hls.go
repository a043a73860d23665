package loadtest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	segmentSize = 1_500_000 // bytes: four seconds at 3 Mbit/s
	segments    = 6         // in a playlist
)

func answer(kind string, body []byte) []byte {
	head := fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n", kind, len(body))
	return append([]byte(head), body...)
}

// Files returns the playlist and the segment that the origin serves, for use as static files.
func Files() (list, segment []byte) { return playlistText(), segmentBytes() }

func playlistAnswer() []byte { return answer("application/vnd.apple.mpegurl", playlistText()) }

func playlistText() []byte {
	var b strings.Builder
	b.WriteString("#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-MEDIA-SEQUENCE:100\n#EXT-X-TARGETDURATION:4\n")
	for i := range segments {
		fmt.Fprintf(&b, "#EXTINF:4.000,\nlive-%d.ts\n", 100+i)
	}
	return []byte(b.String())
}

func segmentAnswer() []byte { return answer("video/MP2T", segmentBytes()) }

// segmentBytes returns one large frame, so that the segment has a checksum.
func segmentBytes() []byte {
	f := newFrame(segmentSize)
	f.put(f.bytes, mark{})
	return f.bytes
}

// Viewers request HLS from a relay, each on its own connection.
type Viewers struct {
	all   []*viewer
	meter meter
}

type viewer struct {
	conn      net.Conn
	in        *bufio.Reader
	playlist  string // path
	segment   string // path, as the playlist has it
	body      []byte
	onSegment bool
}

// Watch connects viewers that will request either playlists or segments, each of its own stream.
func (d *Driver) Watch(tb testing.TB, addr string, count int, forSegments bool) *Viewers {
	tb.Helper()
	all := &Viewers{}
	for range count {
		conn, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", addr)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = conn.Close() })
		_, name := d.expect(HLS, &all.meter)
		v := &viewer{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), playlist: "/live/" + name + ".m3u8", onSegment: forSegments}
		all.all = append(all.all, v)
		err = v.get(v.playlist)
		if err == nil {
			err = v.choose()
		}
		if err != nil {
			tb.Fatalf("%s: %v", addr, err)
		}
	}
	return all
}

// get reads the response for path into v.body.
func (v *viewer) get(path string) error {
	const timeout = 20 * time.Second
	_ = v.conn.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(v.conn, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
		return err
	}
	answer, err := http.ReadResponse(v.in, nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	v.body = v.body[:0]
	for {
		if len(v.body) == cap(v.body) {
			v.body = append(v.body, 0)[:len(v.body)]
		}
		n, err := answer.Body.Read(v.body[len(v.body):cap(v.body)])
		v.body = v.body[:len(v.body)+n]
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
	}
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s = %s", path, answer.Status)
	}
	return nil
}

var errPlaylist = errors.New("no playlist")

// choose selects the last segment of the playlist and checks that none is missing.
func (v *viewer) choose() error {
	found := 0
	for line := range strings.Lines(string(v.body)) {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		found++
		if line[0] != '/' {
			line = "/live/" + line
		}
		v.segment = line
	}
	if found != segments {
		return errPlaylist
	}
	return nil
}

// once makes one request and checks the response.
func (v *viewer) once() error {
	if !v.onSegment {
		if err := v.get(v.playlist); err != nil {
			return err
		}
		return v.choose()
	}
	if err := v.get(v.segment); err != nil {
		return err
	}
	_, err := readFrame(v.body)
	return err
}

// Start sends requests until stop is called, at the rate of l or back to back. Each response counts
// as a frame, with its latency measured from the scheduled time of the request. A failure counts as
// a bad frame, so stop always returns 0.
func (v *Viewers) Start(l Load) (stop func() (lost int)) {
	done := make(chan struct{})
	var asking sync.WaitGroup
	for i, one := range v.all {
		asking.Go(func() {
			began := time.Now()
			if l.PerSecond > 0 { // stagger the viewers
				began = began.Add(time.Second / time.Duration(l.PerSecond) * time.Duration(i) / time.Duration(len(v.all)))
			}
			for !isClosed(done) {
				time.Sleep(time.Until(began))
				if err := one.once(); err != nil {
					v.meter.countBad()
					return
				}
				v.meter.answered(len(one.body), time.Since(began))
				if l.PerSecond > 0 {
					began = began.Add(time.Second / time.Duration(l.PerSecond))
				} else {
					began = time.Now()
				}
			}
		})
	}
	return func() int {
		close(done)
		asking.Wait()
		return 0
	}
}

// Take returns the tally and resets it.
func (v *Viewers) Take() Tally { return v.meter.take() }
