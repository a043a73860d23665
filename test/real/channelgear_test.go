//go:build full

package real

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// gearPlan is a channel whose inputs differ.
type gearPlan struct {
	origin              realorigin.Program
	main, backup, slate gear
	withoutBrowser      bool
}

// unequalGear has the sounds that crash SRS and detune MediaMTX within one publication.
func unequalGear(origin realorigin.Program) gearPlan {
	return gearPlan{
		origin: origin, main: gear{sound: sound{44100, 2}, fps: 25}, backup: gear{sound: sound{48000, 1}, fps: 30},
		slate: gear{sound: sound{48000, 2}, fps: 25},
	}
}

func TestFixedChannelWithUnequalInputs(t *testing.T) {
	t.Parallel()

	origin, found := newestOrigins(t)[realorigin.MediaMTX]
	if best := bestOrigin(t); !found || best.Kind == realorigin.SRS { // nginx-rtmp follows any header
		origin = best
	}

	p := unequalGear(origin)
	p.withoutBrowser = true
	p.perform(t, "-run "+t.Name())
}

// TestChannelEventsInABrowser has each kind of switch on each origin.
func TestChannelEventsInABrowser(t *testing.T) {
	t.Parallel()

	for _, origin := range origins(t) {
		uneven := unequalGear(origin)
		uneven.main = gear{sound: uneven.slate.sound, fps: 25, evenness: inBatches()}
		uneven.backup = gear{fps: 5}

		for name, p := range map[string]gearPlan{"unequal": unequalGear(origin), "uneven": uneven} {
			t.Run(origin.Name+"-"+name, func(t *testing.T) {
				t.Parallel()
				p.perform(t, "-run "+t.Name())
			})
		}
	}
}

func TestChannelGearSeeds(t *testing.T) {
	t.Parallel()

	origins := origins(t)
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		if seed%channelSeeds != 1 {
			continue
		}

		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			r := rand.New(rand.NewPCG(seed, 3))
			p := gearPlan{origin: origins[seed/channelSeeds%uint64(len(origins))], main: drawGear(r), backup: drawGear(r), slate: drawGear(r)}
			p.perform(t, fmt.Sprintf("-run GearSeeds -seed %d -seeds 1", seed))
		})
	}
}

// gearShow is one run of a gearPlan.
type gearShow struct {
	*channelShow // for its status

	browser *browser // may be nil
	width   int      // of the picture that was on air last; -1 at the start
	rate    int      // of the sound that was on air last, in Hz
}

// perform goes from the slate to the backup and the main encoder, and back.
func (p gearPlan) perform(t *testing.T, flags string) {
	summarize(t, p.origin, flags)
	t.Logf("%+v", p)
	main := p.main.marked(160, 1000)
	backup := p.backup.marked(128, 1500)
	slate := p.slate.marked(96, 700)
	slate.evenness = evenness{} // a file has no uplink

	g := p.start(t, slate.encode(t, "slate.mp4", time.Minute))
	g.require(slateClip, slate)
	requireNoCut := g.keepViewer()

	backupEncoder := backup.publish(t, g.safeServer(), backupInput)
	g.require(backupClip, backup)
	mainEncoder := main.publish(t, g.safeServer(), mainInput)
	g.require(mainClip, main)

	mainEncoder.Kill()
	g.require(backupClip, backup)

	backupEncoder.Kill()
	g.require(slateClip, slate.after(main, backup))
	requireNoCut()
}

// after returns what is left of a slate that follows some encoders.
func (g gear) after(encoders ...gear) gear {
	published := g.sound
	for _, e := range encoders {
		if e.hertz > 0 {
			published = e.sound
		}
	}

	if published != g.sound {
		g.hertz = 0
	}
	if encoders[len(encoders)-1].width == 0 {
		g.width = 0
	}
	return g
}

// targetDuration returns the length of an HLS segment, rounded up to seconds. Without key frames, SRS
// ends a segment only after 2.1 times hls_fragment (hls_aof_ratio).
func (g gear) targetDuration() time.Duration {
	if g.width == 0 {
		return 5 * time.Second
	}
	return channelGOP
}

func (p gearPlan) start(t *testing.T, slateFile string) *gearShow {
	s := &show{
		origin: p.origin, deployment: onePeer, clip: mainClip, encoder: rtmp, oneOrigin: true,
		channels: fmt.Sprintf("channels: [{name: %s, inputs: [%s, %s, {file: %q}]}]\n", channelName, mainInput, backupInput, slateFile),
	}
	g := &gearShow{channelShow: &channelShow{performance: &performance{show: s, stage: s.setUp(t), t: t}, slateFile: slateFile}, width: -1}
	if p.withoutBrowser {
		return g
	}

	at := g.safeServer()
	urls := []string{at.playlist()}
	if s.is(realorigin.SRS) {
		urls = append(urls, "http://"+at.HTTP+"/"+channelName+".flv")
	}
	g.browser = newBrowser(t, at, urls...)
	return g
}

// keepViewer plays the channel by RTMP, until the function that it returns is called.
func (g *gearShow) keepViewer() (requireNoCut func()) {
	w := newWatcher("RTMP", rtmp, g.safeServer())
	ctx, cancel := context.WithCancel(g.t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.run(ctx) })

	return func() {
		goal := w.pieces() + 2
		g.await("the first viewer still gets media", func() bool { return w.pieces() >= goal })
		cancel()
		running.Wait()

		if len(w.cuts) > 0 {
			g.t.Errorf("the first viewer was cut: %v", w.cuts)
		}
	}
}

// require checks that a new viewer and the browser get an input.
func (g *gearShow) require(clip string, want gear) {
	g.t.Helper()

	g.awaitOnAir(clip)
	g.pass(3 * want.period()) // the channel learns from the first two gaps
	g.awaitOnAir(clip)

	file := filepath.Join(g.t.TempDir(), "seen.flv")
	ffmpeg(g.t, "-rw_timeout 20M -analyzeduration 2M -i rtmp://"+g.safeServer().RTMP+"/"+channelName+" -t 3 -c copy", file)
	if hertz, complaints := judge.Pitch(g.t, file); !isPitch(hertz, want.hertz) || complaints != "" {
		g.t.Errorf("a new viewer of %s hears %d Hz; want %d. %s", clip, hertz, want.hertz, strings.TrimSpace(complaints))
	}
	if g.browser == nil {
		return
	}

	// mpegts.js decodes the last frame of sound with the next header. A frame of 32 kHz has too many bands for that.
	leaves32kHz := false
	if want.hertz > 0 {
		leaves32kHz = g.rate == 32000 && want.sound.rate != g.rate
		g.rate = want.sound.rate
	}

	// Nor can a browser add or drop a track. The manual says that it must reconnect in both cases.
	if g.width < 0 || (g.width == 0) != (want.width == 0) || leaves32kHz {
		// hls.js starts three target durations from the end. The longer segments of the last input count too.
		g.pass(4 * max(want.targetDuration(), gear{width: g.width}.targetDuration()))
		g.browser.load()
	}
	g.width = want.width
	g.browser.require(want.width, want.hertz)
}
