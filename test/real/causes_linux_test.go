//go:build full

package real

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

var (
	causeRuns   = flag.Int("runs", 20, "how often to inject each cause of a stutter")
	healthyTime = flag.Duration("healthy", time.Minute, "how long healthy streams must raise no alarm")
)

const (
	verdictLimit = 10 * time.Second // from a cause to its verdict
	verdictHold  = 5 * time.Second  // for which the verdict must then stay
	calmTime     = 6 * time.Second  // at least, before a cause
)

// cause is a reason for a stutter, and the verdict that must name it.
type cause struct {
	name, verdict string
	by            protocol // of the encoder
	setup
	// hitsAll gives each run a studio of its own. Otherwise the runs share one, and a stream without a
	// fault must stay healthy beside them.
	hitsAll bool
	// prepare sets the scene, and returns the function that brings the fault.
	prepare func(t *testing.T, b *broadcast) (inject func())
}

func causes() (all []cause) {
	for _, by := range []protocol{rtmp, srt} {
		for _, c := range []cause{
			{name: "frozen-encoder", verdict: "encoder-stalls", prepare: freezeEncoder},
			{name: "narrow-link", verdict: "encoder-network", prepare: narrowLink},
			{name: "lossy-link", verdict: "encoder-network", prepare: losePackets},
			{name: "stalled-origin", verdict: "origin-slow", prepare: stallOrigin, hitsAll: true},
			{name: "starved-peer", verdict: "peer-overloaded", prepare: starvePeer, hitsAll: true},
			{name: "slow-viewer", verdict: "viewers-slow", prepare: slowViewer(by)},
			{name: "narrow-viewer", verdict: "viewers-slow", prepare: narrowViewer(by)},
		} {
			c.by = by
			all = append(all, c)
		}
	}
	encrypted := setup{passphrase: testPassphrase}
	return append(all,
		cause{name: "slow-viewer-at-edge", verdict: "viewers-slow", by: rtmp, edge: true, prepare: slowViewer(flv)},
		cause{name: "narrow-viewer-of-HLS", verdict: "viewers-slow", by: rtmp, prepare: narrowViewer(hls)},
		cause{name: "lossy-link-encrypted", verdict: "encoder-network", by: srt, setup: encrypted, prepare: losePackets},
		cause{name: "stalled-origin", verdict: "origin-slow", by: webRTC, local: true, prepare: stallOrigin, hitsAll: true},
	)
}

func freezeEncoder(t *testing.T, b *broadcast) func() {
	return func() { stutter(t, b.encoder, 2500*time.Millisecond, 5*time.Second) }
}

func narrowLink(t *testing.T, b *broadcast) func() {
	return func() { b.encoderHost.Narrow(t, cameraRate*6/10) }
}

func losePackets(t *testing.T, b *broadcast) func() {
	return func() { b.encoderHost.LoseOutgoing(t, 15) }
}

func stallOrigin(t *testing.T, b *broadcast) func() {
	return func() { stutter(t, b.origin.Process, 2500*time.Millisecond, 5*time.Second) }
}

func starvePeer(t *testing.T, b *broadcast) func() {
	return func() { stutter(t, b.peer.Process, 900*time.Millisecond, time.Second) }
}

// slowViewer reads at half speed.
func slowViewer(by protocol) func(*testing.T, *broadcast) func() {
	return func(t *testing.T, b *broadcast) func() {
		host := b.network.Host(t)
		options := slowPlayer
		if by == flv { // an edge starts with a burst, for which Linux may grow the buffer to ten seconds of media
			options = "-recv_buffer_size 65536 " + options
		}
		return func() { b.watch(t, host, by, options) }
	}
}

// narrowViewer has a link that falls to half of the stream's rate.
func narrowViewer(by protocol) func(*testing.T, *broadcast) func() {
	return func(t *testing.T, b *broadcast) func() {
		host := b.network.Host(t)
		b.watch(t, host, by, goodPlayer)
		return func() { host.NarrowIncoming(t, cameraRate/2) }
	}
}

// The runs of a cause are side by side, but the causes take turns, and no show runs meanwhile.
func TestVerdictNamesTheCause(t *testing.T) {
	origin := studioOrigin(t)
	file := camera.record(t)
	for _, c := range causes() {
		t.Run(c.name+"-by-"+string(c.by), func(t *testing.T) {
			delays := c.repeat(t, origin, file)
			slices.Sort(delays)
			fmt.Printf("%s by %s at %s: right in %d of %d runs, after %v\n", c.name, c.by, origin.Name, len(delays), *causeRuns, delays)
			if 20*len(delays) < 19*(*causeRuns) {
				t.Errorf("want %s within %s in 19 of 20 runs", c.verdict, verdictLimit)
			}
		})
	}
}

// repeat returns the time to the verdict for each run in which the verdict was right.
func (c cause) repeat(t *testing.T, origin realorigin.Program, file string) (delays []time.Duration) {
	// Starting ffmpeg takes much more CPU than running it. A machine that is overloaded is a cause of its own.
	const stagger = 1500 * time.Millisecond
	var shared *studio
	if !c.hitsAll {
		shared = newStudio(t, origin, c.setup)
		defer shared.broadcast(t, "bystander", c.by, file).requireNoAlarm(t)()
	}
	var mu sync.Mutex
	var runs sync.WaitGroup
	for i := range *causeRuns {
		runs.Go(func() {
			t.Run(strconv.Itoa(i), func(t *testing.T) {
				s := shared
				if c.hitsAll {
					s = newStudio(t, origin, c.setup)
				}
				delay, isRight := c.run(t, s.broadcast(t, "cam"+strconv.Itoa(i), c.by, file))
				mu.Lock()
				defer mu.Unlock()
				if isRight {
					delays = append(delays, delay.Round(100*time.Millisecond))
				}
			})
		})
		sleep(t.Context(), stagger)
	}
	runs.Wait()
	return delays
}

// run injects the cause once. The verdict is right if it comes in time and stays, and if no other fault
// is named before it.
func (c cause) run(t *testing.T, b *broadcast) (delay time.Duration, isRight bool) {
	inject := c.prepare(t, b)
	var last diagnosis
	b.follow(t, calmTime+rand.N(2*time.Second), func(d diagnosis, _ time.Duration) bool {
		last = d
		return !d.isAlarm()
	})
	if last.isAlarm() {
		t.Logf("before the fault: %s", last.whole)
		return 0, false
	}
	inject()
	b.follow(t, verdictLimit, func(d diagnosis, after time.Duration) bool {
		last = d
		delay = after
		return !d.isAlarm()
	})
	if last.Code != c.verdict || delay > verdictLimit {
		t.Logf("%s after the fault: %s", delay, last.whole)
		return 0, false
	}
	b.follow(t, verdictHold, func(d diagnosis, _ time.Duration) bool {
		last = d
		return d.Code == c.verdict
	})
	if last.Code != c.verdict {
		t.Logf("the verdict did not stay: %s\n%s", last.whole, b.peer.Output())
		return 0, false
	}
	t.Logf("after %s: %s", delay, last.Summary)
	return delay, true
}

// requireNoAlarm follows the stream in the background. The result ends that, and requires that the
// stream was healthy nearly all the time.
func (b *broadcast) requireNoAlarm(t *testing.T) (end func()) {
	const forEver = 1000 * time.Hour
	ended := make(chan struct{})
	var following sync.WaitGroup
	var asked, wasHealthy int
	following.Go(func() {
		var before diagnosis
		b.follow(t, forEver, func(d diagnosis, after time.Duration) bool {
			if d.isAlarm() && d.Code != before.Code {
				t.Errorf("false alarm for %s after %s: %s", b.name, after, d.whole)
			}
			before = d
			asked++
			if d.Code == healthy {
				wasHealthy++
			}
			select {
			case <-ended:
				return false
			default:
				return true
			}
		})
	})
	return func() {
		close(ended)
		following.Wait()
		if 20*wasHealthy < 19*asked {
			t.Errorf("%s was %s in only %d of %d answers", b.name, healthy, wasHealthy, asked)
		}
	}
}

func TestVerdictOfHealthyStreams(t *testing.T) {
	origin := studioOrigin(t)
	var ends []func()
	defer func() {
		for _, end := range ends {
			end()
		}
	}()
	// show starts a stream with its viewers.
	show := func(s *studio, name string, by protocol, file string, viewers ...protocol) {
		b := s.broadcast(t, name+"-"+string(by), by, file)
		ends = append(ends, b.requireNoAlarm(t))
		for _, viewer := range viewers {
			player := b.watch(t, b.encoderHost, viewer, goodPlayer)
			ends = append(ends, func() {
				select {
				case <-player.Done():
					t.Errorf("the player of %s by %s has ended: %s", b.name, viewer, player.Output())
				default:
				}
			})
		}
	}
	proxy := newStudio(t, origin, setup{})
	for name, f := range map[string]footage{
		"slide": slide, "silent-slide": silentSlide, "sound": soundOnly, "variable": variableRate, "screen": silentScreen,
	} {
		file := f.record(t)
		show(proxy, name, rtmp, file, rtmp)
		show(proxy, name, srt, file, srt)
	}
	file := camera.record(t)
	show(proxy, "camera", rtmp, file, rtmp, hls)
	show(proxy, "camera", srt, file, srt)
	edge := newStudio(t, origin, setup{edge: true})
	show(edge, "edge", rtmp, file, rtmp, flv)
	show(newStudio(t, origin, setup{passphrase: testPassphrase}), "encrypted", srt, file, srt)
	ends = append(ends, proxy.requireFineStatus(t), edge.requireFineStatus(t))
	sleep(t.Context(), *healthyTime)
	fmt.Printf("followed healthy streams at %s for %s\n", origin.Name, *healthyTime)
}

// The clip of this encoder does not loop, so it cannot join the healthy streams above.
func TestVerdictOfWebRTC(t *testing.T) {
	const during = 20 * time.Second
	origin := studioOrigin(t)
	for _, with := range []setup{{local: true}, {local: true, edge: true}} {
		t.Run(fmt.Sprint("edge=", with.edge), func(t *testing.T) {
			b := newStudio(t, origin, with).broadcast(t, "cam", webRTC, "")
			defer b.requireNoAlarm(t)()
			var playing sync.WaitGroup
			playing.Go(func() { _ = playWHEP(t.Context(), b.server(), webRTCClip(), &judge.Recording{}) }) // the report counts it
			t.Cleanup(playing.Wait)
			sleep(t.Context(), during)
			d := b.verdict(t)
			t.Log(d.whole)
			if got := d.Media.String(); got != "H.264 25 fps, Opus 48 kHz" || d.Viewers != 1 {
				t.Errorf("%q with %d viewers; want what SRTP leaves readable, and one viewer", got, d.Viewers)
			}
		})
	}
}
