//go:build full

package real

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/judge"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 10, "how many seeded shows to run")
	only      = flag.String("origin", "", "use only this kind or version of origin, such as srs or srs-7.0.18")
)

// summary collects the last lines of a run.
var summary struct {
	sync.Mutex

	shows   map[string]int // by origin
	failed  []string       // the commands that repeat failed shows
	known   map[string]int // shows by known failure
	origins int            // faults that the origin alone has too
	missing []string
}

// summarizing prints the summary after the tests.
type summarizing struct{ *testing.M }

func TestMain(m *testing.M) { peertest.Main(summarizing{m}) }

func (m summarizing) Run() int {
	summary.shows = make(map[string]int)
	summary.known = make(map[string]int)
	code := m.M.Run()
	for _, origin := range slices.Sorted(maps.Keys(summary.shows)) {
		fmt.Printf("shows with %s: %d\n", origin, summary.shows[origin])
	}
	for _, name := range slices.Sorted(maps.Keys(summary.known)) {
		fmt.Printf("shows with a known failure: %d: %s\n", summary.known[name], name)
	}
	if summary.origins > 0 {
		fmt.Println("faults that the origin alone has too:", summary.origins)
	}
	for _, command := range summary.failed {
		fmt.Println("FAILED; repeat it with:", command)
	}
	for _, origin := range summary.missing {
		fmt.Println("missing origin:", origin)
	}
	return code
}

// origins returns those of this machine that the flag -origin allows.
func origins(t *testing.T) []realorigin.Program {
	found, missing := realorigin.Find(t)
	summary.Lock()
	defer summary.Unlock()
	summary.missing = missing
	found = slices.DeleteFunc(found, func(p realorigin.Program) bool { return *only != "" && !matches(p, *only) })
	if len(found) == 0 {
		t.Fatalf("this machine has no origin %s", *only)
	}
	return found
}

func matches(p realorigin.Program, kindOrName string) bool {
	return p.Name == kindOrName || string(p.Kind) == kindOrName
}

// summarize adds a show to the summary when it has ended. flags select the show again.
func summarize(t *testing.T, origin realorigin.Program, flags string) {
	t.Cleanup(func() {
		summary.Lock()
		defer summary.Unlock()
		summary.shows[origin.Name]++
		if t.Failed() {
			const repeat = "mkdir -p test/artifacts && go test -C test/real -tags full -v -artifacts -outputdir ../artifacts"
			command := fmt.Sprintf("%s %s -origin %s", repeat, flags, origin.Name)
			summary.failed = append(summary.failed, command)
		}
	})
}

// run performs a show, fails for each fault that is neither known nor the origin's, and returns the
// known failures that it has shown. flags select the show again.
func run(t *testing.T, s show, flags string) (*performance, map[string]bool) {
	summarize(t, s.origin, flags)
	p := perform(t, &s)
	p.watchAll()
	if s.longWindow {
		p.judgeWindow()
	}
	if s.records {
		p.judgeRecordings()
	}

	for _, text := range p.wrongVerdicts() {
		p.note("WRONG VERDICT: %s", text)
		t.Fail()
	}

	if s.terminates && !s.has(stopPeer, killPeer, outage) && len(p.encoder.cuts) > 0 {
		p.note("BROKEN PROMISE: the encoder had to reconnect")
		t.Fail()
	}

	known := make(map[string]bool)
	summary.Lock()
	defer summary.Unlock()
	for _, f := range p.faults() {
		names := knownFailuresOf(&s, f)
		switch {
		case len(names) > 0:
			p.note("known failure: %s", f)
		case f.ofOrigin:
			p.note("also at the origin alone: %s", f)
			summary.origins++
		default:
			p.note("BROKEN PROMISE: %s", f)
			t.Fail()
		}
		for _, name := range names {
			known[name] = true
		}
	}
	for name := range known {
		summary.known[name]++
	}
	return p, known
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	origins := origins(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			run(t, draw(seed, origins[seed%uint64(len(origins))]), fmt.Sprintf("-run TestSeeds -seed %d -seeds 1", seed))
		})
	}
}

func TestFixedShows(t *testing.T) {
	t.Parallel()
	const after = 3 * time.Second
	shows := map[realorigin.Kind]map[string]show{
		realorigin.Nginx: {
			"drain": {deployment: raft, edge: true, clip: "b-frames", encoder: rtmp, events: []event{{action: drain}}},
			"crash": {
				deployment: redis, clip: "resized", encoder: rtmp, early: []protocol{rtmp},
				events: []event{{action: hotRestart, peer: viewersPeer}, {after: after, action: killOrigin}},
			},
		},
		realorigin.MediaMTX: {
			"hot-restart": {deployment: onePeer, edge: true, clip: "plain", encoder: srt, events: []event{{action: hotRestart, peer: encodersPeer}}},
			"peer-dies":   {deployment: raft, clip: "plain", encoder: webRTC, events: []event{{action: killPeer, peer: viewersPeer}}},
			"whip":        {deployment: onePeer, terminates: true, clip: "plain", encoder: webRTC, only: []protocol{rtmp}, events: []event{{action: drain}}},
		},
		realorigin.SRS: {
			"drain": {deployment: raft, edge: true, clip: "plain", encoder: rtmp, events: []event{{action: drain}}},
			"crash": {deployment: onePeer, httpTS: true, clip: "b-frames", encoder: srt, events: []event{{action: killOrigin}}},
			"encrypted": {
				deployment: onePeer, clip: "plain", encoder: srt, passphrase: testPassphrase, only: []protocol{flv, hls, srt},
				events: []event{{action: drain}},
			},
		},
	}
	for _, origin := range origins(t) {
		for name, s := range shows[origin.Kind] {
			t.Run(origin.Name+"-"+name, func(t *testing.T) {
				t.Parallel()
				s.origin = origin
				if s.encoder == srt && !s.movesSRT() {
					s.encoder = rtmp
				}
				p, _ := run(t, s, "-run "+t.Name())
				p.requireAllPlayed()
				if s.has(killOrigin) {
					requireCrashIsSeen(t, p)
				}
			})
		}
	}
}

// SRS guesses the tracks of an FLV viewer from its first frames, and by default drops the others.
func TestFLVViewerGetsSoundThatStartsLate(t *testing.T) {
	t.Parallel()

	for _, origin := range origins(t) {
		if origin.Kind != realorigin.SRS {
			continue
		}

		t.Run(origin.Name, func(t *testing.T) {
			t.Parallel()

			s := simple("plain", rtmp)
			s.origin = origin
			s.soundStart = time.Second
			s.only = []protocol{flv}
			s.early = s.only

			p, _ := run(t, s, "-run "+t.Name())
			p.requireAllPlayed()

			for _, v := range p.viewers {
				if !slices.ContainsFunc(v.reports, func(r judge.Report) bool { return r.Sound.Played > 0 }) {
					t.Errorf("%s played no sound", v)
				}
			}
		})
	}
}

func (p *performance) requireAllPlayed() {
	for _, v := range p.viewers {
		if !slices.ContainsFunc(v.reports, func(r judge.Report) bool { return r.Picture.Played > 0 }) {
			p.t.Errorf("%s played no picture", v)
		}
	}
}

// requireCrashIsSeen shows that the checks can fail: a crash must break the promises for a quiet show.
func requireCrashIsSeen(t *testing.T, p *performance) {
	for _, v := range p.viewers {
		v.rows = nil
	}
	if !slices.ContainsFunc(p.faults(), func(f fault) bool { return f.measure == lost }) {
		t.Error("no viewer has noticed the crash of the origin")
	}
}

// Some failures depend on a race, so an entry has passed only if its show has passed several times.
func TestKnownFailuresStillFail(t *testing.T) {
	t.Parallel()
	const runs = 12 // the rarest shows in about one run of three
	origins := origins(t)
	for _, k := range knownFailures() {
		i := slices.IndexFunc(origins, func(p realorigin.Program) bool { return matches(p, k.origin) })
		if i < 0 {
			fmt.Printf("not checked without %s: %s\n", k.origin, k.name)
			continue
		}
		t.Run(k.id, func(t *testing.T) {
			t.Parallel()
			k.example.origin = origins[i]
			flags := "-run " + t.Name()
			isShown := false
			for n := 1; n <= runs && !isShown; n++ {
				t.Run(strconv.Itoa(n), func(t *testing.T) { isShown = k.isShown(t, flags) })

				for e := range k.example.events {
					k.example.events[e].after += 700 * time.Millisecond // to meet another phase of the origin's timers
				}
			}
			if !isShown {
				t.Errorf("passes now, so remove it from known_test.go and %s: %s", promisesPage, k.name)
			}
		})
	}
}

func TestEveryChoiceIsDrawn(t *testing.T) {
	var drawn strings.Builder
	for seed := range uint64(200) {
		others := []realorigin.Program{{Kind: realorigin.Nginx, Name: "nginx"}}
		s := drawOnLines(seed, realorigin.Program{Kind: realorigin.SRS, Name: "srs-7.0.18"}, others)
		fmt.Fprintln(&drawn, &s, s.viewers())
	}
	for _, choice := range []any{
		onePeer, raft, redis, "an edge", "early viewers", "hevc", "resized", "by RTMP", "by SRT", "a passphrase", "by WebRTC", "-whip-terminate", flv, ts, hls,
		drain, move, killOrigin, hangOrigin, restartOrigin, "stop peer1", "kill peer2", "hot restart edge", encoderReturns,
		"25 Mbit/s", "GOP 4s", "300ms", "3 %", "times the bit rate", "for 1s", "for 15s", "of " + edgesLine, "also nginx", "Chromium",
	} {
		if !strings.Contains(drawn.String(), fmt.Sprint(choice)) {
			t.Errorf("no seed has %s", choice)
		}
	}
}
