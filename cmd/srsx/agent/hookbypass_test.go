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
	"sync/atomic"
	"testing"
	"time"

	"github.com/datarhei/gosrt/packet"

	"srsx/lb"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/srttest"
)

// hookedPeer has hooks that only allow playing live/cam with pass=yes and publishing live/mine. Its
// origin records RTMP and SRT, and accepts every HTTP request.
type hookedPeer struct {
	*agenttest.Peer

	recorder *mediatest.Recorder
	srt      *srttest.Origin
	target   *atomic.Value // of the last request for an offer or for HTTP-FLV
}

const testSDP = "v=0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=rtpmap:111 opus/48000/2\r\na=ice-ufrag:oooo\r\na=ice-pwd:0123456789abcdef01234567\r\n"

func startHookedPeer(t *testing.T, flags ...string) hookedPeer {
	t.Helper()
	target := new(atomic.Value)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".flv") || r.Method == http.MethodPost && r.URL.Path != "/hook" {
			target.Store(r.RequestURI)
		}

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
	srt := srttest.StartOrigin(t, srttest.OriginConfig{})
	return hookedPeer{agenttest.Start(t, agenttest.Options{Flags: flags, Config: fmt.Sprintf(`
vhosts: [paid.example]
hooks: {on_publish: [%q], on_play: [%[1]q]}
origins: [{id: o, rtmp: [%[2]q], http: [%[3]q], api: [%[3]q], rtc: [%[3]q], srt: [%[4]q]}]
`, server.URL+"/hook", recorder.Addr, server.Listener.Addr(), srt.Addr())}), recorder, srt, target}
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
			"/rtc/v1/whep/?app=cam&pass=yes", whep + "&stream=secret", whep + "&a=b;app=private",
		},
	} {
		for _, target := range targets {
			requireHTTP(t, want, http.MethodPost, p.API+target, testSDP)
		}
	}
	for sent, want := range map[string]string{
		whep + "&vhost=x&vhost=paid.example":      whep + "&vhost=x&vhost=x",
		"/rtc/v1/whep/?shift&stream=cam&pass=yes": "/rtc/v1/whep/?app=live&stream=cam&shift&pass=yes",
		"/live/mine/whip?action=play":             whip,
		"/live/mine/whip?stream=secret":           whip,
		whip + "&ice-pwd&action=play":             whip,
	} {
		requireHTTP(t, http.StatusCreated, http.MethodPost, p.API+sent, testSDP)
		if got, _, _ := strings.Cut(fmt.Sprint(p.target.Load()), "&ice-ufrag="); got != want {
			t.Errorf("%s reached the origin as %s; want %s", sent, got, want)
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
			for _, other := range []string{"cam.m3u8", "cam.m3u8?pass=no", "cam-secret-1.ts", "cam-2.ts", "cam.flv?pass=yes&vhost=paid.example"} {
				get(http.StatusOK, "cam.m3u8?pass=yes")
				get(http.StatusForbidden, other)
			}

			if role == "proxy" {
				get(http.StatusOK, "cam.flv?pass=yes&vhost=x&vhost=paid.example")
				if got := p.target.Load(); got != "/live/cam.flv?pass=yes&vhost=x&vhost=x" {
					t.Errorf("with two vhosts the origin got %s; want only the one that the hook has seen", got)
				}
			}
		})
	}
}

func TestSRTDoesNotGetPastTheHooks(t *testing.T) {
	t.Parallel()
	p := startHookedPeer(t)
	refused := func(reason packet.RejectionReason) string { return fmt.Sprintf("(%d)", reason) }

	for id, want := range map[string]string{
		"#!::r=live/secret,pass=yes":                     refused(packet.REJX_FORBIDDEN),
		"#!::r=live/cam,pass=yes,m=publish":              refused(packet.REJX_FORBIDDEN),
		"#!::h=paid.example,r=live/cam,pass=yes":         refused(packet.REJX_FORBIDDEN),
		"#!::r=live/cam,pass=yes,a=b=m=publish":          "#!::r=live/cam,m=request,pass=yes,a=b%3Dm%3Dpublish",
		"#!::r=live/secret\x00,r=live/cam,pass=yes":      "#!::r=live/cam,m=request,pass=yes",
		"#!::r=live/cam,pass=yes,a=b=r=live/secret":      "#!::r=live/cam,m=request,pass=yes,a=b%3Dr%3Dlive%2Fsecret",
		"#!::r=live/mine,shift,m=publish":                "#!::r=live/mine,m=publish,shift",
		"#!::r=live/cam,pass=yes,shift,vhost=m,publish":  "#!::r=live/cam,m=request,pass=yes,shift,vhost=%6D,publish",
		"#!::h=paid.example,r=live/cam,pass=yes,vhost=x": "#!::r=live/cam,m=request,pass=yes,vhost=x",
	} {
		conn, err := srttest.Call(p.AddrOf("srt"), id, "")
		if err != nil {
			if !strings.HasSuffix(err.Error(), " "+want) {
				t.Errorf("%q: %v; want %s", id, err, want)
			}
			continue
		}

		seen := p.srt.Seen()
		if got := seen[len(seen)-1].StreamID; got != want {
			t.Errorf("%q reached the origin as %q; want %s", id, got, want)
		}
		_ = conn.Close()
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
		connect []string
		name    string
		want    string // what the origin gets; empty if the hook refuses
	}{
		{[]string{"tcUrl", live, "app", "live"}, "mine?token=a/b", "rtmp://h/live live mine?token=a%2Fb"},
		{[]string{"tcUrl", live + "?k=v", "app", "live/_definst_?k=v"}, "mine", "rtmp://h/live?k=v live?k=v mine"},
		{[]string{"tcUrl", live, "app", "private"}, "mine", ""},
		{[]string{"tcUrl", "rtmp://h"}, "mine?x=/secret", "rtmp://h/live live mine?x=%2Fsecret"},
		{[]string{"tcUrl", live}, "mine?vhost=x&vhost=paid.example", "rtmp://h/live live mine?vhost=x&vhost=x"},
		{[]string{"tcUrl", "rtmp://paid.example/live"}, "mine?vhost=__defaultVhost__", "rtmp://__defaultVhost__/live live mine?vhost=__defaultVhost__"},
		{[]string{"tcUrl", live, "tcUrl", "rtmp://h/private"}, "mine", "rtmp://h/live live mine"},
		{[]string{"app", "live", "app", "private"}, "mine", "live rtmp://__defaultVhost__/live mine"},
	} {
		got := ""
		if received := p.sendRTMP(t, c.connect, rtmpCommand("publish", c.name)); !strings.Contains(received, "not allowed") {
			got = addressOf(p.recorder.Next(t))
		}

		if got != c.want {
			t.Errorf("%q and %s: the origin got %q; want %q", c.connect, c.name, got, c.want)
		}
	}
}

// addressOf returns each tcUrl, app and published name in a session's messages, with spaces between them.
func addressOf(messages []mediatest.Message) string {
	var parts []string
	for _, m := range messages {
		command, err := m.Command()
		switch {
		case err != nil:
		case command.Name == "publish":
			parts = append(parts, command.Text(1))
		case command.Name == "connect":
			for _, property := range command.Object(0) {
				if property.Key == "tcUrl" || property.Key == "app" {
					parts = append(parts, fmt.Sprint(property.Value))
				}
			}
		}
	}

	return strings.Join(parts, " ")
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
