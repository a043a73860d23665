package agent_test

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"
	"github.com/datarhei/gosrt/packet"

	"srsx/lb"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

// hookedPeer has hooks that only allow playing live/cam with pass=yes and publishing live/mine. Its
// origin records RTMP and accepts every HTTP request.
type hookedPeer struct {
	*agenttest.Peer

	recorder *mediatest.Recorder
}

const testSDP = "v=0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=rtpmap:111 opus/48000/2\r\na=ice-ufrag:oooo\r\na=ice-pwd:0123456789abcdef01234567\r\n"

func startHookedPeer(t *testing.T, flags ...string) hookedPeer {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/hook":
			var c struct{ Action, VHost, App, Stream, Param string }
			_ = json.NewDecoder(r.Body).Decode(&c) // an invalid body is refused below
			asked := c.Action + " " + strings.TrimPrefix(c.VHost, lb.DefaultVHost) + "/" + c.App + "/" + c.Stream
			if asked != "on_publish /live/mine" && (asked != "on_play /live/cam" || !strings.Contains(c.Param, "pass=yes")) {
				w.WriteHeader(http.StatusForbidden)
			}
			_, _ = io.WriteString(w, "0")
		case r.Method != http.MethodGet:
			w.Header().Set("Location", "/rtc/v1/whip/?action=delete&token=t&app=live&stream=mine")
			w.WriteHeader(http.StatusCreated)
			_, _ = io.WriteString(w, strings.Replace(testSDP, "oooo", rand.Text(), 1))
		case strings.HasSuffix(r.URL.Path, ".m3u8"):
			_, _ = io.WriteString(w, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\ncam-1.ts\n#EXTINF:2,\nchunk7.ts\n")
		default:
			_, _ = io.WriteString(w, "media")
			if r.URL.Path == "/live/cam-2.ts" { // the live body of another stream
				_ = http.NewResponseController(w).Flush()
			}
		}
	}))
	t.Cleanup(server.Close)
	recorder := mediatest.Record(t, nil)
	return hookedPeer{agenttest.Start(t, agenttest.Options{Flags: flags, Config: fmt.Sprintf(`
vhosts: [paid.example]
hooks: {on_publish: [%q], on_play: [%[1]q]}
origins: [{id: o, rtmp: [%[2]q], http: [%[3]q], api: [%[3]q], rtc: [%[3]q], srt: [%[3]q]}]
`, server.URL+"/hook", recorder.Addr, server.Listener.Addr())}), recorder}
}

// requireHTTP makes a request on a keep-alive connection, and returns the Location or else the
// body.
func requireHTTP(t *testing.T, want int, method, address, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+address, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := keepAliveClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	if response.StatusCode != want {
		t.Errorf("%s %s %.60q = %d %.80q; want %d", method, address, body, response.StatusCode, text, want)
	}
	return cmp.Or(response.Header.Get("Location"), string(text))
}

func TestWebRTCDoesNotGetPastTheHooks(t *testing.T) {
	t.Parallel()
	p := startHookedPeer(t)
	const whip, whep = "/rtc/v1/whip/?app=live&stream=mine", "/rtc/v1/whep/?app=live&stream=cam&pass=yes"
	for want, targets := range map[int][]string{
		http.StatusCreated: {whip + "&action=publish", whep, whep + "&token=a/b==", "/rtc/v1/whip/?stream=cam&pass=yes&action=play"},
		http.StatusForbidden: {
			whip + "&action=play", whip + "&action=Publish", whip + "&action=publish&action=x", whip + "&a=b,action=play",
			whep + "&vhost=x&vhost=paid.example", "/rtc/v1/whep/?app=cam&pass=yes",
		},
		http.StatusBadRequest: {
			whep + "&stream=secret", whep + "&a=b;app=private", "/rtc/v1/whep/?shift&stream=cam&pass=yes",
			"/live/mine/whip?action=play", "/live/mine/whip?stream=secret", whip + "&ice-pwd&action=play",
		},
	} {
		for _, target := range targets {
			requireHTTP(t, want, http.MethodPost, p.API+target, testSDP)
		}
	}
	session := requireHTTP(t, http.StatusCreated, http.MethodPost, p.API+whip, testSDP)
	requireHTTP(t, http.StatusUnprocessableEntity, http.MethodPatch, p.API+session, testSDP)
	for fields, want := range map[string]int{
		`"streamurl": "webrtc://h/mine?x=/secret"`:                                    http.StatusForbidden,
		`"streamurl": "webrtc://h/live/mine", "streamurl\u0000": "webrtc://h/live/x"`: http.StatusBadRequest,
	} {
		requireHTTP(t, want, http.MethodPost, p.API+"/rtc/v1/publish/", fmt.Sprintf(`{%s, "sdp": %q}`, fields, testSDP))
	}
}

func TestHTTPDoesNotGetPastTheHooks(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"proxy", "both"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			p := startHookedPeer(t, "-role", role)
			get := func(want int, file string) string {
				t.Helper()
				return requireHTTP(t, want, http.MethodGet, p.HTTP+"/live/"+file, "")
			}
			listed := regexp.MustCompile(`(?m)^c.*`).FindAllString(get(http.StatusOK, "cam.m3u8?pass=yes"), -1)
			if len(listed) != 2 {
				t.Fatalf("segments: %q", listed)
			}
			for _, segment := range listed {
				_, hint, _ := strings.Cut(segment, "?")
				for _, other := range []string{"secret-1.ts", "secret.ts", "secret.m3u8", "cam-1.m3u8", "cam-secret-1.ts"} {
					get(http.StatusOK, segment) // the next request on its connection may take the fast path
					get(http.StatusForbidden, other+"?"+hint)
				}
				get(http.StatusForbidden, segment+"&vhost=paid.example")
			}
			for _, other := range []string{"cam.m3u8", "cam.m3u8?pass=no", "cam-secret-1.ts", "cam-2.ts", "cam.flv?pass=yes&vhost=x&vhost=paid.example"} {
				get(http.StatusOK, "cam.m3u8?pass=yes")
				get(http.StatusForbidden, other)
			}
		})
	}
}

func TestSRTDoesNotGetPastTheHooks(t *testing.T) {
	t.Parallel()
	p := startHookedPeer(t)
	for id, want := range map[string]uint32{
		"#!::r=live/cam,pass=yes,a=b=m=publish":          uint32(packet.REJX_BAD_REQUEST),
		"#!::r=live/secret\x00,r=live/cam,pass=yes":      uint32(packet.REJX_BAD_REQUEST),
		"#!::r=live/cam,pass=yes,a=b=r=live/secret":      uint32(packet.REJX_FORBIDDEN),
		"#!::r=live/mine,shift,m=publish":                uint32(packet.REJX_FORBIDDEN),
		"#!::h=paid.example,r=live/cam,pass=yes,vhost=x": uint32(packet.REJX_FORBIDDEN),
	} {
		config := gosrt.DefaultConfig()
		config.ConnectionTimeout = time.Minute // gosrt leaks a goroutine if this ends just as the answer comes
		config.StreamId = id
		_, err := gosrt.Dial("srt", p.AddrOf("srt"), config)
		if !strings.Contains(fmt.Sprint(err), fmt.Sprintf("(%d)", want)) {
			t.Errorf("%q: %v; want reason %d", id, err, want)
		}
	}
}

func rtmpCommand(name string, args ...any) *rtmpwire.Message {
	return rtmpwire.Command{Name: name, Transaction: 2, Args: args}.Message(rtmpwire.CSIDCommand)
}

// sendRTMP connects with the properties (name, value, ...), sends the messages and returns
// everything the peer sends.
func (p hookedPeer) sendRTMP(t *testing.T, properties []string, messages ...*rtmpwire.Message) string {
	t.Helper()
	conn, err := net.Dial("tcp", p.RTMP)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	var object rtmpwire.Object
	for pair := range slices.Chunk(properties, 2) {
		object.Props = append(object.Props, rtmpwire.Property{Name: pair[0], Value: pair[1]})
	}
	messages = slices.Insert(messages, 0, rtmpwire.Command{Name: "connect", Transaction: 1, Object: object}.Message(rtmpwire.CSIDCommand))
	err = errors.Join(conn.SetDeadline(time.Now().Add(agenttest.Timeout)), rtmpwire.Connect(conn), rtmpwire.NewConn(conn, agenttest.Timeout).Send(messages...))
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // dialed as TCP
	received, _ := io.ReadAll(conn)
	return string(received)
}

func TestRTMPNamesDoNotGetPastTheHooks(t *testing.T) {
	t.Parallel()
	p := startHookedPeer(t)
	const live = "rtmp://h/live"
	for _, c := range []struct {
		connect    []string
		name, want string
	}{
		{[]string{"tcUrl", live, "app", "live"}, "mine?token=a/b", "Publish.Start"},
		{[]string{"tcUrl", live + "?k=v", "app", "live/_definst_?k=v"}, "mine", "Publish.Start"},
		{[]string{"tcUrl", live, "app", "private"}, "mine", "not allowed"},
		{[]string{"tcUrl", "rtmp://h"}, "mine?x=/secret", "not allowed"},
		{[]string{"tcUrl", live}, "mine?vhost=x&vhost=paid.example", "not allowed"},
		{[]string{"tcUrl", "rtmp://paid.example/live"}, "mine?vhost=__defaultVhost__", "not allowed"},
		{[]string{"tcUrl", live, "tcUrl", "rtmp://h/private"}, "mine", "ambiguous"},
		{[]string{"app", "live", "app", "private"}, "mine", "ambiguous"},
	} {
		if received := p.sendRTMP(t, c.connect, rtmpCommand("publish", c.name)); !strings.Contains(received, c.want) {
			t.Errorf("%q and %s: want %q in the answer", c.connect, c.name, c.want)
		}
	}
}

func TestRTMPCommandsDoNotGetPastTheHooks(t *testing.T) {
	t.Parallel()
	p := startHookedPeer(t)
	publish := rtmpCommand("publish", "mine")
	play := rtmpCommand("play", "cam?pass=yes")
	secret := rtmpCommand("play", "secret").Body
	as := func(kind uint8, body ...[]byte) *rtmpwire.Message {
		return &rtmpwire.Message{Type: kind, CSID: 8, Body: slices.Concat(body...)}
	}
	create := rtmpCommand("createStream")
	for name, messages := range map[string][]*rtmpwire.Message{
		"announced first":       {rtmpCommand("releaseStream", "secret"), rtmpCommand("FCPublish", "secret"), publish},
		"announced by a player": {rtmpCommand("FCPublish", "cam?secret"), play},
		"announced later":       {publish, rtmpCommand("FCUnpublish", "secret"), rtmpCommand("releaseStream", "secret")},
		"play2":                 {rtmpCommand("play2", "secret"), play, rtmpCommand("play2", "secret")},
		"upper case":            {play, rtmpCommand("PUBLISH", "secret")},
		"zero byte":             {play, rtmpCommand("play\x00", "secret")},
		"data":                  {play, as(rtmpwire.TypeData, secret, make([]byte, 1000))},
		"AMF3 data":             {play, as(rtmpwire.TypeDataAMF3, []byte{0}, secret)},
		"shared object":         {play, as(19, secret[1:])},
		"aggregate":             {publish, as(rtmpwire.TypeAggregate, mediatest.AppendTag(nil, mediatest.Tag{Type: rtmpwire.TypeCommand, Data: secret}))},
	} {
		// With two streams the peer relays messages, else chunks.
		for _, first := range [][]*rtmpwire.Message{nil, {create, create}} {
			p.sendRTMP(t, []string{"tcUrl", "rtmp://h/live"}, slices.Concat(first, messages)...)
			for _, m := range p.recorder.Next(t) {
				if bytes.Contains(m.Body, []byte("secret")) && !bytes.Contains(m.Body, []byte("----")) { // a command without its name
					t.Errorf("%s: the origin got %.60q", name, m.Body)
				}
			}
		}
	}
}

func TestEdgeAsksUpstreamForTheAdmittedStreamOnly(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-role", "both"}})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "secret")
	for _, name := range []string{"secret%3Fx", "secret%23x", "%2573ecret"} {
		if got := p.HTTPStatus(t, "/live/"+name+".flv"); got != http.StatusBadRequest {
			t.Errorf("%s = %d; want 400", name, got)
		}
	}
}

// SRS serves live/cam for cam.flv and cam.720, and live/room/cam for room?x=/cam.
func TestHookIsAskedAboutTheStreamThatSRSWouldServe(t *testing.T) {
	t.Parallel()
	d := startHookServer(t)
	p := agenttest.Start(t, agenttest.Options{Config: d.config()})
	p.StartOrigin(t, origintest.Config{})
	for _, name := range []string{"cam", "cam.720", "room/cam"} {
		p.Publish(t, name+"?pass=yes")
	}
	for name, want := range map[string]int{"cam.flv?pass=yes": 2, "room?pass=yes/cam": 2, "cam.720?pass=yes": 2, "cam?pass=yes": 1} {
		before := d.count("on_play 0")
		if err := p.PlayAs(t, "203.0.113.1", name); err != nil || d.count("on_play 0")-before != want {
			t.Errorf("%s: %v, %d questions; want %d", name, err, d.count("on_play 0")-before, want)
		}
	}
}
