package agent_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/lb/jobs"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/srttest"
)

// stage is an origin for all protocols. As SRS does, it keeps its viewers connected from one show to the next. All
// that it sends says which show it is of: by a label such as "show-2", or for WebRTC by its time.
type stage struct {
	tcp  *origintest.Origin
	srt  *srttest.Origin
	rtc  *rtctest.Origin
	rtsp *rtsptest.Origin

	protocols []string // that it has media for

	mu    sync.Mutex
	turns []turn // guarded by mu
}

// turn is the start of a show, or with the number 0 its end.
type turn struct {
	at   time.Time
	show int
}

const framePause = 40 * time.Millisecond

var showLabel = regexp.MustCompile(`show-[1-9]`)

func startStage(t *testing.T) *stage {
	t.Helper()

	s := &stage{srt: srttest.StartOrigin(t, srttest.OriginConfig{}), rtc: rtctest.Start(t, rtctest.Config{}), protocols: []string{"rtmp", "flv", "ts", "rtsp"}}
	s.tcp = origintest.Start(t, origintest.Config{Script: origintest.Script{HTTP: s.answer}})
	s.rtsp = rtsptest.StartOrigin(t, 0)

	go s.feed(t.Context(), func(show int, _ []byte) { s.rtsp.Send(0, rtsptest.Picture(0, fmt.Sprint("show-", show))) })

	return s
}

func (s *stage) config() string {
	return fmt.Sprintf("origins: [{id: o, kind: srs, rtmp: [%q], http: [%q], srt: [%q], api: [%q], rtc: [%q], rtsp: [%q]}]\n",
		s.tcp.RTMP(), s.tcp.HTTP(), s.srt.Addr(), s.rtc.API(), s.rtc.Media(), s.rtsp.Addr)
}

func (s *stage) turnTo(show int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.turns = append(s.turns, turn{time.Now(), show})
}

func (s *stage) showAt(at time.Time) (show int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, turn := range s.turns {
		if turn.at.Before(at) {
			show = turn.show
		}
	}

	return show
}

// feed sends key frames in MPEG-TS until ctx ends.
func (s *stage) feed(ctx context.Context, send func(show int, packets []byte)) {
	const pid = 0x100

	for n := 0; jobs.Sleep(ctx, framePause); n++ {
		show := s.showAt(time.Now())
		pts := n * 3600

		packet := []byte{
			0x47, 0x40 | pid>>8, 0, 0x30 | byte(n&15), 1, 0x40, // with the random access indicator
			0, 0, 1, 0xe0, 0, 0, 0x80, 0x80, 5, 0x21, byte(pts >> 22), byte(pts>>14) | 1, byte(pts >> 7), byte(pts<<1) | 1,
			0, 0, 0, 1, 0x65,
		}
		packet = fmt.Appendf(packet, "show-%d %-200d", show, n)

		send(show, append(mediatest.TSTables(pid), packet[:188]...))
	}
}

// answer serves HTTP-TS, and a file at any path with an extension. FLV and HLS are left to the imitation of SRS.
func (s *stage) answer(w http.ResponseWriter, r *http.Request) bool {
	switch r.URL.Path {
	case "/live/room.flv", "/live/room.m3u8", "/api/v1/versions":
		return false
	case "/vod/x1/index.m3u8":
		_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXTINF:1,\n0.m4s\n#EXT-X-ENDLIST\n")
	case "/live/room.ts":
		s.feed(r.Context(), func(_ int, packets []byte) {
			_, _ = w.Write(packets)
			_ = http.NewResponseController(w).Flush()
		})
	default:
		_, _ = io.WriteString(w, "stored")
	}

	return true
}

// seat is one connection of a viewer. It is safe for concurrent use.
type seat struct {
	protocol string
	stage    *stage
	webRTC   *rtctest.Client // nil for the other protocols

	mu       sync.Mutex
	received []byte // guarded by mu
}

// takeSeat connects a viewer until the test ends. One that is refused just gets nothing.
func (s *stage) takeSeat(t *testing.T, at *agenttest.Peer, protocol, query string) *seat {
	t.Helper()

	viewer := &seat{protocol: protocol, stage: s}

	switch protocol {
	case "rtmp":
		client, err := at.Connect(t, "")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(client.Close)

		if client.Play("room?"+query) == nil {
			go viewer.readTags(client)
		}
	case "rtsp":
		client := rtsptest.Dial(t, at.AddrOf("rtsp"))
		if client.Play("live/room?"+query) == nil {
			_ = client.Conn.SetDeadline(time.Time{})
			go viewer.read(client.Conn)
		}
	case "srt":
		conn, err := srttest.Call(at.AddrOf("srt"), srttest.Request("live/room")+","+strings.ReplaceAll(query, "&", ","), "")
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
			go viewer.read(conn)
		}
	case "whep":
		viewer.webRTC, _ = rtctest.TryPlay(t, rtctest.Dial{URL: "http://" + at.API + "/rtc/v1/whep/?app=live&stream=room&" + query})
	default:
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+at.HTTP+"/live/room."+protocol+"?"+query, http.NoBody)
		go viewer.download(request) // an edge answers only with the first frame
	}

	return viewer
}

func (s *seat) download(request *http.Request) {
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return
	}
	defer response.Body.Close()

	s.read(response.Body)
}

func (s *seat) read(from io.Reader) { _, _ = io.Copy(s, from) }

func (s *seat) readTags(client *mediatest.Client) {
	for tag, err := client.NextTag(); err == nil; tag, err = client.NextTag() {
		_, _ = s.Write(tag.Data)
	}
}

func (s *seat) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.received = append(s.received, b...)

	return len(b), nil
}

// shows returns those of which the viewer has got any byte.
func (s *seat) shows() map[int]bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	shows := make(map[int]bool)
	for _, label := range showLabel.FindAll(s.received, -1) {
		shows[int(label[len(label)-1]-'0')] = true
	}

	if s.webRTC != nil {
		for _, packet := range s.webRTC.Received() {
			shows[s.stage.showAt(packet.Sent)] = true
		}
	}

	delete(shows, 0)

	return shows
}
