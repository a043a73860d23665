package loadtest

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

const (
	segmentSize = 1_500_000 // bytes: four seconds at 3 Mbit/s
	segments    = 6         // in a playlist
	maxRequests = 16        // at a time; further viewers wait for their turn

	// playlistLife is the time between two versions of a playlist. Viewers here poll hundreds of times as often
	// as players do, so playlists change that much faster: a member of an audience sees each version about once.
	playlistLife = 10 * time.Millisecond

	// browserFields are what a player in a browser adds to each request.
	browserFields = "User-Agent: Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36\r\n" +
		"Accept: */*\r\nAccept-Language: en-US,en;q=0.9\r\nReferer: http://localhost/\r\n"
)

func answer(kind string, body []byte) []byte {
	head := fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n", kind, len(body))
	return append([]byte(head), body...)
}

// Files returns the playlist and the segment that the origin serves, for use as static files.
func (d *Driver) Files() (list, segment []byte) {
	_, segment, _ = bytes.Cut(*d.segment.Load(), []byte("\r\n\r\n"))
	return playlistText("live", "", d.firstSegment("live")), segment
}

// playlistResponse answers the request for a stream's playlist. Like SRS, it repeats an hls_ctx in each URI.
func (d *Driver) playlistResponse(stream, query string) []byte {
	suffix := ""
	if strings.HasPrefix(query, "hls_ctx=") {
		suffix = "?" + query
	}

	return answer("application/vnd.apple.mpegurl", playlistText(stream, suffix, d.firstSegment(stream)))
}

// pace gives a playlist one new segment each time that all its players have loaded it, as in a real stream.
type pace struct {
	players int64
	loads   atomic.Int64
}

// firstSegment counts a request for a playlist, and returns its media sequence number.
func (d *Driver) firstSegment(stream string) int64 {
	value, _ := d.paces.Load(stream)
	if p, isPlayed := value.(*pace); isPlayed {
		return p.loads.Add(1) / p.players
	}

	return time.Now().UnixNano() / int64(playlistLife) % 1e9
}

// playlistText returns a version of a playlist, with a suffix for each URI.
func playlistText(stream, suffix string, first int64) []byte {
	text := fmt.Appendf(nil, "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-TARGETDURATION:4\n", first)
	for i := range int64(segments) {
		text = fmt.Appendf(text, "#EXTINF:4.000,\n%s-%d.ts%s\n", stream, first+i, suffix)
	}
	return text
}

// SetSegmentSize changes the size of the origin's segments, in bytes.
func (d *Driver) SetSegmentSize(size int) {
	d.segment.Store(new(answer("video/MP2T", segmentBytes(size))))
}

// segmentBytes returns one large frame, so that the segment has a checksum.
func segmentBytes(size int) []byte {
	f := newFrame(size)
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
	plays     bool
}

// Audience describes HLS viewers. Each has a connection and a loopback address of its own.
type Audience struct {
	Addr             string // of the relay
	Viewers, Streams int
	Ingest           string      // the RTMP address at which each stream gets an idle publisher; empty: none
	Segments         bool        // they request one segment again and again, instead of the playlist
	Play             bool        // they request the playlist and its last segment in turn, as players do
	Parameter        string      // in the query, with another value for each viewer; empty: no query
	TLS              *tls.Config // nil: plain HTTP
}

// Watch connects viewers that will request either playlists or segments, each of its own stream.
func (d *Driver) Watch(tb testing.TB, addr string, count int, forSegments bool) *Viewers {
	tb.Helper()
	return d.Gather(tb, Audience{Addr: addr, Viewers: count, Streams: count, Segments: forSegments})
}

// Gather connects an audience, and loads each viewer's first playlist.
func (d *Driver) Gather(tb testing.TB, a Audience) *Viewers {
	tb.Helper()

	all := &Viewers{}
	streams := make([]string, a.Streams)
	for i := range streams {
		streams[i] = d.newStream(tb, a.Ingest)
		if a.Play {
			d.paces.Store(streams[i], &pace{players: int64(a.Viewers / a.Streams)})
		}
	}

	for i := range a.Viewers {
		conn := a.dial(tb, i)
		v := &viewer{conn: conn, in: bufio.NewReaderSize(conn, 64<<10), playlist: "/live/" + streams[i%a.Streams] + ".m3u8"}
		if a.Parameter != "" {
			v.playlist += fmt.Sprintf("?%s=%08x", a.Parameter, i)
		}

		err := v.once()
		if err != nil {
			tb.Fatalf("%s: %v", a.Addr, err)
		}

		v.onSegment = a.Segments
		v.plays = a.Play
		all.all = append(all.all, v)
	}
	return all
}

// newStream returns the name of a new stream, which it publishes unless the address is empty.
func (d *Driver) newStream(tb testing.TB, ingest string) string {
	tb.Helper()

	if ingest == "" {
		_, name := d.expect(HLS, new(meter))
		return name
	}

	publisher := d.Open(tb, Clients{Kind: Publish, Addr: ingest, Count: 1, AtOnce: 1})
	return fmt.Sprintf(streamName, publisher.all[0].stream)
}

// dial connects the viewer with a number.
func (a Audience) dial(tb testing.TB, number int) net.Conn {
	tb.Helper()

	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(number>>8), byte(number))}}
	conn, err := dialer.DialContext(context.Background(), "tcp", a.Addr)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = conn.Close() })

	if a.TLS != nil {
		return tls.Client(conn, a.TLS)
	}
	return conn
}

// get reads the response for path into v.body.
func (v *viewer) get(path string) error {
	const timeout = 20 * time.Second
	_ = v.conn.SetDeadline(time.Now().Add(timeout))
	if _, err := io.WriteString(v.conn, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n"+browserFields+"\r\n"); err != nil {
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
	if v.plays {
		v.onSegment = !v.onSegment
	}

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
	turns := make(chan struct{}, maxRequests)
	var asking sync.WaitGroup
	for i, one := range v.all {
		asking.Go(func() {
			began := time.Now()
			if l.PerSecond > 0 { // stagger the viewers
				began = began.Add(time.Second / time.Duration(l.PerSecond) * time.Duration(i) / time.Duration(len(v.all)))
			}
			for !isClosed(done) {
				time.Sleep(time.Until(began))
				turns <- struct{}{}
				err := one.once()
				<-turns
				if err != nil {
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
