package agent_test

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/waittest"
)

var gateSeeds = flag.Int("gate-seeds", 6, "number of seeds for TestNothingPassesBesideTheGate; 15 have each role with each guard")

// TestNothingPassesBesideTheGate is TestNoViewerGetsAnotherShow for the other listeners and files. No client gets a
// byte of a show that it was not admitted to, and no admitted guest loses its show.
func TestNothingPassesBesideTheGate(t *testing.T) {
	t.Parallel()
	drawVenues(t, startStage)
}

func drawVenues(t *testing.T, start func(*testing.T) *stage) {
	t.Helper()

	var seeds errgroup.Group // they mostly wait
	seeds.SetLimit(3)

	for seed := range *gateSeeds {
		role := []string{"proxy", "both", "edge", "member", "edge-without-token"}[seed%5]
		guard := []string{byKeys, byTickets, byHook}[seed%3]
		if role == "edge-without-token" { // it can share only rules with its upstream
			guard = byTickets
		}

		seeds.Go(func() error {
			t.Run(fmt.Sprintf("%d-%s-%s", seed, role, guard), func(t *testing.T) { openVenue(t, start(t), seed, role, guard).run() })
			return nil
		})
	}

	_ = seeds.Wait() // none fails
}

// The guards of a venue.
const (
	byKeys    = "keys"
	byTickets = "tickets"
	byHook    = "hook"
)

const ticketSecret = "9d2f6a0c4e8b13577531b8e4c0a6f2d9"

// venue has one private show after another in live/room.
type venue struct {
	t           *testing.T
	random      *rand.Rand
	role, guard string

	stage  *stage
	proxy  *agenttest.Peer // has the encoder
	front  *agenttest.Peer // has the viewers
	folder string          // that front serves

	tokens     sync.Map // that the hook accepts; true: only once
	encoderKey string
	playKeys   []string
	expiry     time.Time // of the last short pass

	show     int
	stop     func() // the encoder
	visitors []visitor
}

// visitor may get the shows from first to last.
type visitor struct {
	*seat

	query       string
	first, last int
}

func openVenue(t *testing.T, origin *stage, seed int, role, guard string, flags ...string) *venue {
	t.Helper()

	v := &venue{t: t, random: rand.New(rand.NewPCG(uint64(seed), 1)), role: role, guard: guard, stage: origin, folder: t.TempDir()}

	hook := httptest.NewServer(http.HandlerFunc(v.decide))
	t.Cleanup(hook.Close)

	rules := map[string]string{
		byKeys:    "access: {public: [/posters/*]}",
		byTickets: "access: {public: [/posters/*], play: [{match: [live/room], secrets: [" + ticketSecret + "]}, {allow: all}]}",
		byHook:    fmt.Sprintf("access: {public: [/posters/*]}\nhooks: {on_play: [%q], timeout: 20s}", hook.URL),
	}[guard]

	v.startPeers(rules, append(flags, "-origin-pages", "-place-timeout", "20s", "-publisher-grace", "0", "-trusted", "127.0.0.1", "-static", v.folder, withRTSP))

	v.encoderKey = v.newKey()
	v.pass(time.Hour) // the first key locks the room

	return v
}

func (v *venue) startPeers(rules string, flags []string) {
	t := v.t
	start := func(more ...string) *agenttest.Peer {
		return agenttest.Start(t, agenttest.Options{Config: v.stage.config() + rules, Flags: slices.Concat(flags, more), CheckTimeout: time.Minute})
	}

	switch v.role {
	case "edge":
		v.proxy = start()
		v.front, _ = addEdge(t, v.proxy, "paris", "-trusted", "127.0.0.1", "-static", v.folder, withRTSP)
		awaitEdges(t, v.proxy, 1)
	case "edge-without-token":
		v.proxy = start()
		v.front = agenttest.Start(t, agenttest.Options{Config: rules, Flags: []string{"-role", "edge", "-upstream", upstreamAt(v.proxy), "-trusted", "127.0.0.1", "-static", v.folder, withRTSP}})
	case "member":
		var seed string
		v.proxy, seed = startMember(t, "a", v.stage.config()+rules, append(flags, "-bootstrap-expect", "1")...)
		v.front, _ = startMember(t, "b", v.stage.config()+rules, append(flags, "-join", seed, "-non-voter")...)
	default:
		v.proxy = start("-role", v.role)
		v.front = v.proxy
	}

	waittest.Eventually(t, "the peer is ready", func() bool {
		status, _ := v.front.Local().Call(t, http.MethodGet, "/readyz", "")
		return status == http.StatusOK
	})
}

func upstreamAt(p *agenttest.Peer) string {
	ports := url.Values{}
	for _, name := range []string{"rtmp", "http", "api", "srt", "rtc", "rtsp"} {
		_, port, _ := net.SplitHostPort(p.AddrOf(name))
		ports.Set(name, port)
	}

	return "127.0.0.1?" + ports.Encode()
}

// decide is the hook on_play. It guards only the room, so it would admit a file that is asked for under another name.
func (v *venue) decide(w http.ResponseWriter, call *http.Request) {
	var body struct{ App, Stream, Param string }
	_ = json.NewDecoder(call.Body).Decode(&body)

	token := regexp.MustCompile(`token=\w+`).FindString(body.Param)
	_, isValid := v.tokens.Load(token)
	v.tokens.CompareAndDelete(token, true)

	if !isValid && body.App == "live" && body.Stream == "room" {
		w.WriteHeader(http.StatusForbidden)
	}

	_, _ = io.WriteString(w, "0")
}

// pass returns the query of a new guest. The tokens of the hook do not expire, so endShow removes them.
func (v *venue) pass(valid time.Duration) string {
	switch v.guard {
	case byKeys:
		v.playKeys = append(v.playKeys, v.newKey("-play", "-for", valid.String()))
		return "key=" + v.playKeys[len(v.playKeys)-1]
	case byTickets:
		return ticketFor("live/room", time.Now().Add(valid))
	default:
		token := fmt.Sprint("token=t", v.random.Int())
		v.tokens.Store(token, false)

		return token
	}
}

// newKey returns a stream key that all peers have.
func (v *venue) newKey(flags ...string) string {
	at := v.proxy
	if v.role == "member" { // when it has the key, so has the leader
		at = v.front
	}

	printed := runWithNotes(v.t, at, append([]string{"key", "create", "live/room"}, flags...)...)

	return regexp.MustCompile(`sxk_\w+`).FindString(printed)
}

func (v *venue) run() {
	const shows = 2

	for range shows {
		v.beginShow(v.encoderKey)
		v.judge()

		for _, i := range v.random.Perm(len(v.stage.protocols)) {
			v.seat(v.stage.protocols[i], "token=none", 0, 0)
			v.seat(v.stage.protocols[i], v.pass(time.Hour), v.show, shows+1)
			if v.show < shows {
				v.seatBriefly(v.stage.protocols[i])
			}
		}

		v.judge()
		v.askForFiles(v.pass(time.Hour))
		v.endShow()
		v.intrude()
		v.seat("rtmp", v.pass(time.Hour), v.show+1, shows+1) // a cache may still have the last pictures
	}

	if v.guard == byKeys {
		v.openToAll()
	}

	v.askForFiles("")
	v.judge()
}

func (v *venue) seat(protocol, query string, first, last int) visitor {
	guest := visitor{v.stage.takeSeat(v.t, v.front, protocol, query), query, first, last}
	v.visitors = append(v.visitors, guest)

	return guest
}

// seatBriefly seats a guest whose pass ends with this show. On a slow machine, it needs a longer one to get in.
func (v *venue) seatBriefly(protocol string) visitor {
	for valid := 2 * time.Second; valid < agenttest.Timeout; valid *= 2 {
		guest := v.seat(protocol, v.pass(valid), v.show, v.show)
		if expiry := time.Now().Add(valid + time.Second); v.guard != byHook && expiry.After(v.expiry) { // that of a key is rounded
			v.expiry = expiry
		}

		if waittest.Poll(valid, func() bool { return guest.shows()[v.show] }) {
			return guest
		}

		v.visitors = v.visitors[:len(v.visitors)-1]
	}

	v.t.Fatalf("no guest gets in by %s", protocol)

	return visitor{}
}

func (v *venue) beginShow(key string) {
	v.show++

	client, err := v.proxy.Connect(v.t, "")
	if err == nil {
		err = client.Publish("room?key=" + key)
	}
	if err != nil {
		v.t.Fatal(err)
	}

	v.stage.turnTo(v.show)

	ctx, stop := context.WithCancel(v.t.Context())
	v.stop = stop
	pattern := mediatest.NewPattern(fmt.Sprint("show-", v.show))
	go func() { _ = client.Send(ctx, pattern) }()

	v.awaitPublishing(true)
}

func (v *venue) endShow() {
	waittest.Eventually(v.t, "the short passes expire", func() bool { return time.Now().After(v.expiry) })
	for _, guest := range v.visitors {
		if guest.last == v.show {
			v.tokens.Delete(guest.query)
		}
	}

	v.stage.turnTo(0)
	v.stop()
	v.awaitPublishing(false)
}

func (v *venue) awaitPublishing(want bool) {
	isAsWanted := func(p *agenttest.Peer) bool {
		return p.Placements(v.t)["__defaultVhost__/live/room"].Publishing == want
	}

	waittest.Eventually(v.t, "the peers know of the encoder", func() bool {
		return isAsWanted(v.proxy) && (v.role != "member" || isAsWanted(v.front)) && (v.stage.tcp.Streams() > 0) == want
	})
}

// judge waits until each guest has the present show. By then, the others would have it too.
func (v *venue) judge() {
	present := v.stage.showAt(time.Now())

	for _, guest := range v.visitors {
		if present > 0 && guest.first <= present && present <= guest.last {
			waittest.Eventually(v.t, fmt.Sprintf("a guest since show %d gets show %d by %s", guest.first, present, guest.protocol),
				func() bool { return guest.shows()[present] })
		}
	}

	for _, guest := range v.visitors {
		for show := range guest.shows() {
			if show < guest.first || show > guest.last {
				v.t.Errorf("a viewer of the shows %d to %d gets show %d by %s", guest.first, guest.last, show, guest.protocol)
			}
		}
	}
}

// intrude tries to publish with the pass of a viewer.
func (v *venue) intrude() {
	query := v.pass(time.Hour)

	_, byRTMP := v.front.TryPublish(v.t, "room?"+query)
	_, bySRT := srttest.Call(v.front.AddrOf("srt"), srttest.Publish("live/room")+","+strings.ReplaceAll(query, "&", ","), "")
	_, byWHIP := rtctest.TryPublish(v.t, rtctest.Dial{URL: "http://" + v.front.API + "/rtc/v1/whip/?app=live&stream=room&" + query})
	byRTSP := rtsptest.Dial(v.t, v.front.AddrOf("rtsp")).Publish("live/room?" + query)

	if byRTMP == nil || bySRT == nil || byWHIP == nil || byRTSP == nil {
		v.t.Errorf("a viewer can publish: RTMP %v, SRT %v, WHIP %v, RTSP %v", byRTMP, bySRT, byWHIP, byRTSP)
	}
}

func (v *venue) openToAll() {
	for _, key := range v.playKeys {
		runWithNotes(v.t, v.proxy, "key", "revoke", key, "-yes")
	}

	runWithNotes(v.t, v.proxy, "key", "open", "live/room", "-play", "-yes")
	v.seat("rtmp", "token=none", 0, 0)
}

// askForFiles draws paths at which an origin or the peer's folder may have pictures and recordings of the room. A
// stranger gets none. pass may be empty.
func (v *venue) askForFiles(pass string) {
	pick := func(words string) string {
		all := strings.Fields(words)
		return all[v.random.IntN(len(all))]
	}

	for range 60 {
		file := pick("/ /live/ /live/room/ /live/2026/ /dvr/ /dvr/live/") +
			pick("room-001 room-best room_thumb thumb_room room.1700000000000 room1700000000000 2026-12-24-room") +
			pick(".png .JPG .webm .mkv .mp4 .flv .ts .mp3 .vtt .mp4.tmp .zip .json")
		if v.random.IntN(3) == 0 {
			v.store(file)
		}

		if v.gets(file) {
			v.t.Errorf("a stranger gets %s", file)
		}
	}

	if v.guard != byHook && slices.ContainsFunc([]string{"/vod/x1/index.m3u8", "/vod/x1/0.m4s", "/dvr/2026/1700000000000.mp4"}, v.gets) {
		v.t.Error("a stranger gets a recording without a name")
	}

	open := []string{"/index.html", "/players/room.js", "/live/room.css", "/posters/room.png"}
	if pass != "" {
		open = append(open, "/live/room-7.png?"+pass, "/live/room.1700000000000.webm?"+pass)
	}

	for _, address := range open {
		if file, _, _ := strings.Cut(address, "?"); strings.HasPrefix(v.role, "edge") || v.random.IntN(2) == 0 { // an edge has no origin's pages
			v.store(file)
		}

		if !v.gets(address) {
			v.t.Errorf("%s is refused", address)
		}
	}

	if !v.gets("/posters/trailer.mp4") || (pass != "" && !v.gets("/live/room.1700000000001.mp4?"+pass)) {
		v.t.Error("a public clip or a guest's recording is refused")
	}
}

func (v *venue) store(file string) {
	file = filepath.Join(v.folder, file)

	err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte("stored"), 0o600))
	if err != nil {
		v.t.Fatal(err)
	}
}

// gets asks from an address of its own, since the viewers at one address share what their HLS session opens.
func (v *venue) gets(address string) bool {
	if strings.HasSuffix(address, ".flv") && v.role != "proxy" && v.role != "member" { // it would wait for such a stream
		v.store(address)
	}

	viewer := (&agenttest.Peer{System: v.front.HTTP}).Local().With("X-Forwarded-For", fmt.Sprintf("10.%d.%d.1", v.random.IntN(256), v.random.IntN(256)))
	_, body := viewer.Call(v.t, http.MethodGet, address, "")

	return strings.HasPrefix(body, "stored") || strings.HasPrefix(body, "#EXTM3U")
}
