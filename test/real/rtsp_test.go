//go:build full

package real

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

// rtspShow has one event. Its players are real programs, at a peer next to the origins and at an edge behind that.
// With SRS, which has no RTSP, the peers run with -role both.
type rtspShow struct {
	action     action
	deployment deployment // default: one peer
	clip       string
	encoder    rtspClient   // zero: the shows' own, by RTMP
	entrance   string       // the peer of an RTSP encoder; default: the first
	players    []rtspClient // default: each program by TCP and by UDP
}

// This show also runs on busy machines. So it leaves out GStreamer, which derives its timestamps from the arrival of packets.
func TestRTSPClientsOutliveADrain(t *testing.T) {
	t.Parallel()

	runRTSPShows(t, realorigin.MediaMTX, map[string]rtspShow{"short": {
		action: drain, clip: "plain", encoder: rtspClient{rtspFFmpeg, "tcp"},
		players: []rtspClient{{rtspFFmpeg, "udp"}, {rtspFFmpeg, "tcp"}},
	}})
}

func TestRTSPEvents(t *testing.T) {
	t.Parallel()

	runRTSPShows(t, realorigin.MediaMTX, map[string]rtspShow{
		"drain":       {action: drain, clip: "plain", encoder: rtspClient{rtspGStreamer, "udp"}, deployment: raft},
		"crash":       {action: killOrigin, clip: "plain", encoder: rtspClient{rtspFFmpeg, "udp"}, entrance: edgePeer},
		"hang":        {action: hangOrigin, clip: "plain", encoder: rtspClient{rtspGStreamer, "tcp"}},
		"hot-restart": {action: hotRestart, clip: "plain", encoder: rtspClient{rtspFFmpeg, "udp"}},
		"rtmp-drain":  {action: drain, clip: "resized"},
		"forwarded":   {action: drain, clip: "plain", encoder: rtspClient{program: rtspMediaMTX}},
		"rtmp-crash":  {action: killOrigin, clip: "hevc"},
	})
	runRTSPShows(t, realorigin.SRS, map[string]rtspShow{
		"drain":       {action: drain, clip: "b-frames", deployment: raft},
		"crash":       {action: killOrigin, clip: "hevc"},
		"hang":        {action: hangOrigin, clip: "plain"},
		"hot-restart": {action: hotRestart, clip: "resized"},
	})
}

func runRTSPShows(t *testing.T, kind realorigin.Kind, shows map[string]rtspShow) {
	for _, origin := range slices.DeleteFunc(origins(t), func(p realorigin.Program) bool { return p.Kind != kind }) {
		for name, s := range shows {
			if s.encoder.program == rtspMediaMTX && !canForward(t.Context(), origin) {
				fmt.Println("not checked without MediaMTX 1.20: MediaMTX as an RTSP encoder")
				continue
			}

			t.Run(origin.Name+"-"+name, func(t *testing.T) {
				t.Parallel()
				summarize(t, origin, "-run "+t.Name())

				p := s.setUp(t, origin)
				p.perform(s)
				p.requirePromises()
			})
		}
	}
}

// rtspPerformance is one run of an [rtspShow].
type rtspPerformance struct {
	*performance

	entrance string
	ports    map[string]string // the address for RTSP, by peer
}

func (p *rtspPerformance) url(peer string) string { return "rtsp://" + p.ports[peer] + "/" + stream }

func (r rtspShow) setUp(t *testing.T, origin realorigin.Program) *rtspPerformance {
	s := &show{
		origin: origin, deployment: cmp.Or(r.deployment, onePeer), edge: true, bothRoles: origin.Kind == realorigin.SRS,
		shortBatch: true, clip: r.clip, encoder: rtmp,
	}
	if !s.originTakesClip() {
		s.clip = "plain"
	}

	st := &stage{origins: make(map[string]*realorigin.Origin), peers: make(map[string]*peer)}
	p := &rtspPerformance{
		performance: &performance{show: s, stage: st, t: t, promises: readPromises(t), spent: make(map[string]bool)},
		entrance:    cmp.Or(r.entrance, encodersPeer), ports: make(map[string]string),
	}
	t.Cleanup(func() { t.Log(strings.Join(p.notes, "\n")) })

	clip := clips.Make(t, s.kind(), clipLength)
	p.startPeers(p.addOrigin("origin1") + p.addOrigin("origin2"))
	p.encoder = &encoder{servers: p.startingAt(encodersPeer), protocol: rtmp, clip: clip}

	return p
}

func withRTSP(entry, addr string) string {
	return strings.Replace(entry, "{", fmt.Sprintf("{rtsp: [%q], ", addr), 1)
}

// addOrigin starts an origin, and returns its entry.
func (p *rtspPerformance) addOrigin(id string) string {
	if p.is(realorigin.SRS) {
		p.origins[id] = p.startOrigin(p.t, id)
		return entry(id, p.origin.Kind, p.origins[id].Ports)
	}

	addr := "127.0.0.1:" + peertest.FreePort(p.t)
	config := strings.NewReplacer("rtsp: false", "rtspTransports: [tcp]\nrtspAddress: "+addr, "{log}", logOf(p.t, id)).Replace(mediaMTXConfig)
	p.origins[id] = realorigin.Start(p.t, p.origin, config)

	return withRTSP(entry(id, p.origin.Kind, p.origins[id].Ports), addr)
}

func (p *rtspPerformance) startPeers(origins string) {
	var upstreams []string
	for _, name := range p.show.peers() {
		next := newPeer(p.t, name, nil)
		p.ports[name] = "127.0.0.1:" + peertest.FreePort(p.t)
		next.options.Flags = []string{"-rtsp", p.ports[name]}
		p.stage.peers[name] = next

		if name != edgePeer {
			p.proxies = append(p.proxies, server{Ports: next.options.Ports, name: name, kind: p.origin.Kind})
			upstreams = append(upstreams, withRTSP(entry(name, realorigin.SRS, next.options.Ports), p.ports[name]))
		}
	}

	p.startProxies(p.t, p.stage, "origins:\n"+origins)
	for _, proxy := range p.proxies {
		p.stage.peers[proxy.name].AwaitOrigins(p.t, len(p.origins))
	}

	edge := p.stage.peers[edgePeer]
	edge.options.Config = "role: edge\norigins:\n" + strings.Join(upstreams, "")
	edge.start(p.t)
	edge.AwaitReady(p.t)
	edge.AwaitOrigins(p.t, len(upstreams))
}

func (p *rtspPerformance) perform(s rtspShow) {
	// reportTime is the time between two sender reports of MediaMTX. A wrong one shows only then.
	const reportTime = 10 * time.Second

	ctx, cancel := context.WithCancel(p.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()

	ctx = withSeat(ctx, nil, line{})
	start := func(run func(context.Context)) { clients.Go(func() { run(ctx) }) }

	start(p.publisher(s.encoder))
	p.currentOrigin()
	p.pass(analysisTime + p.gop()) // GStreamer sends RECORD only after 2 s

	if s.players == nil {
		for _, program := range []string{rtspFFmpeg, rtspGStreamer, rtspMediaMTX} {
			s.players = append(s.players, rtspClient{program, "tcp"}, rtspClient{program, "udp"})
		}
	}

	recordings := make(map[place]*judge.Recording) // a MediaMTX has none before its end
	places := []string{p.startingAt(viewersPeer)[0].name, edgePeer}
	for _, at := range places {
		for _, c := range s.players {
			v := &viewer{protocol: rtmp, place: place(fmt.Sprintf("%s, %s", at, c)), kind: p.kind()} // RTSP has the promises of RTMP
			p.viewers = append(p.viewers, v)

			run := p.player(c, p.url(at), v)
			if v.connections != nil {
				recordings[v.place] = v.connections[0].recording
			}
			start(run)
		}
	}

	for player, r := range recordings {
		p.await("media at "+string(player), func() bool { return r.Size() > 0 })
	}
	p.pass(2 * p.gop())

	p.began = time.Now()
	if s.action == hotRestart {
		for _, at := range places {
			p.trigger(event{action: hotRestart, peer: at})
		}
	} else {
		p.trigger(event{action: s.action})
	}

	p.pass(max(p.longestPause(), reportTime) + p.gop())
	p.ended = time.Now()
}

func (p *rtspPerformance) requirePromises() {
	for _, cut := range p.encoder.cuts {
		p.t.Errorf("the encoder is cut: %v", cut)
	}
	if id := p.currentOrigin(); p.spent[id] {
		p.t.Errorf("the stream is still at %s", id)
	}

	for _, v := range p.viewers {
		limits := p.limits(v)
		v.protocol = "RTSP"
		p.watch(v)

		tracks := playedTracks(v.reports)
		got := p.experience(v, tracks)
		if len(tracks) < 2 {
			got[noMedia] = 1
		}
		if p.isSettlingClock(v) {
			limits[rewinds]++
		}

		for m, limit := range limits {
			if got[m] > limit {
				p.t.Errorf("BROKEN PROMISE: %s", fault{viewer: v, measure: m, got: got[m], limit: limit})
			}
		}
	}
}

// isSettlingClock is a condition of docs/reference/promises.md. The other players get the same packets, and have no such step.
func (p *rtspPerformance) isSettlingClock(v *viewer) bool {
	const maxStep = 150 * time.Millisecond

	isPulled := p.bothRoles || strings.HasPrefix(string(v.place), edgePeer)
	isGStreamerByUDP := strings.HasSuffix(string(v.place), rtspClient{rtspGStreamer, "udp"}.String())
	isLarge := func(r judge.Report) bool { return max(r.Picture.Back, r.Sound.Back) > maxStep }

	return isPulled && isGStreamerByUDP && !slices.ContainsFunc(v.reports, isLarge)
}
