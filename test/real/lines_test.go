//go:build full

package real

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/test/kit/realorigin"
)

// leg names a line of a show. The peers are at one site, and each leg leads away from it.
type leg string

const (
	encodersLine leg = "the encoder's line"
	originsLine  leg = "the origin's line" // each origin has its own
	edgesLine    leg = "the edge's line"
	viewersLine  leg = "the viewers' line" // to the edge, if there is one
)

// line is the quality of a leg.
type line struct {
	roundTrip time.Duration
	loss      float64 // percent of the datagrams; TCP loses a tenth of that
	room      int     // limits each connection to this multiple of the stream's bit rate; 0: no limit
}

// The range in which docs/reference/promises.md holds, from a client to the origin.
const (
	maxMbit      = 25
	maxRoundTrip = 300 * time.Millisecond
	maxLoss      = 3.0

	// maxToOrigin is the part of the round trip that may lie between a proxy and an origin.
	maxToOrigin = 100 * time.Millisecond

	// farWebRTC is the round trip from which SRS needs a line without loss from a WebRTC encoder.
	farWebRTC = 100 * time.Millisecond
)

func (l line) String() string {
	text := fmt.Sprintf("%v, %g %%", l.roundTrip, l.loss)
	if l.room > 0 {
		text += fmt.Sprintf(", %d times the bit rate", l.room)
	}

	return text
}

// on returns the line, shortened to the range of a leg.
func (l line) on(name leg) line {
	if name == originsLine {
		l.roundTrip = min(l.roundTrip, maxToOrigin)
	}

	return l
}

// way returns one line that is as bad as several in a row.
func (s *show) way(legs ...leg) (sum line) {
	for _, name := range legs {
		l := s.lines[name]
		sum.roundTrip += l.roundTrip
		sum.loss += l.loss
		if l.room > 0 && (sum.room == 0 || l.room < sum.room) {
			sum.room = l.room
		}
	}

	return sum
}

func (s *show) encodersWay() line { return s.way(encodersLine, originsLine) }
func (s *show) viewersWay() line  { return s.way(viewersLine, edgesLine, originsLine) }

func (s *show) legs() []leg {
	if s.edge {
		return []leg{encodersLine, originsLine, edgesLine, viewersLine}
	}

	return []leg{encodersLine, originsLine, viewersLine}
}

// drawOnLines takes the show of a seed to a real network. Its fleet may also have one of the others.
func drawOnLines(seed uint64, origin realorigin.Program, others []realorigin.Program) show {
	r := rand.New(rand.NewPCG(seed, 2))
	s := draw(seed, origin)

	s.mbit = pick(r, 1, 2, 2, 4, 6, 6, 15, maxMbit)
	if s.kind().GOP == 2*time.Second && r.IntN(4) == 0 {
		s.keyInterval = 4 * time.Second
	}

	s.drawLines(r)

	isHardForMediaMTX := s.is(realorigin.MediaMTX) && s.encoder == srt && s.encodersWay().loss > 0
	if s.gop() > 4*time.Second || isHardForMediaMTX {
		s.mbit = min(s.mbit, 6)
	}

	s.events = s.events[:min(len(s.events), 2)] // the clip must outlast the allowed pauses
	if r.IntN(5) < 2 {
		s.events[0] = event{action: outage, leg: pick(r, s.legs()...), length: time.Duration(1+r.IntN(15)) * time.Second}
	}

	wantsMixed := r.IntN(3) == 0
	wantsBrowser := r.IntN(3) == 0
	other := others[r.Uint32()%uint32(len(others))]
	playsEverywhere := !slices.Contains([]string{"hevc", "cue-points", "open-gop", "intra-refresh"}, s.clip) // MediaMTX waits for an IDR picture
	if wantsMixed && !s.is(other.Kind) && s.encoder == rtmp && playsEverywhere {
		s.otherOrigin = other
	}

	// In MPEG-TS, the origins send parameter sets only with an IDR picture. So only the very first viewers get them.
	lacksParameterSets := s.clip == "intra-refresh" || s.clip == "open-gop"
	watched := slices.DeleteFunc(s.viewers(), func(p protocol) bool { return lacksParameterSets && (p == ts || p == hls) })

	// Two cores cannot carry every protocol at a high bit rate.
	r.Shuffle(len(watched), func(i, j int) { watched[i], watched[j] = watched[j], watched[i] })
	s.only = watched[:min(len(watched), max(1, 12/s.mbit))]
	s.browser = wantsBrowser && s.mbit <= 6 && s.fitsBrowser()

	// A far SRS cannot send an RTMP player more, and what waits in its queue is lost in a crash.
	// If SRS is only the second kind of origin, no viewer of the origin alone shows that limit.
	isFar := s.lines[originsLine].roundTrip >= 100*time.Millisecond
	losesQueue := s.is(realorigin.SRS) && s.has(killOrigin, hangOrigin, restartOrigin)
	if isFar && slices.Contains(s.only, rtmp) && (losesQueue || s.otherOrigin.Kind == realorigin.SRS) {
		s.mbit = min(s.mbit, 6)
	}

	// The phase of its own timer would decide whether a WebRTC client gives up.
	usesWebRTC := s.encoder == webRTC || slices.Contains(s.only, webRTC)
	if first := &s.events[0]; usesWebRTC && first.action == outage && first.length == iceTimeout {
		first.length -= time.Second
	}

	return s
}

func (s *show) isBeyondRange() bool {
	isBeyond := func(l line) bool { return l.roundTrip > maxRoundTrip || l.loss > maxLoss }
	in := s.encodersWay()
	isTooFarForSRS := s.is(realorigin.SRS) && s.encoder == webRTC && in.loss > 0 && in.roundTrip >= farWebRTC
	isTooLossyForMediaMTX := s.is(realorigin.MediaMTX) && s.terminates && s.lines[originsLine].loss > 0

	return isBeyond(in) || isBeyond(s.viewersWay()) || isTooFarForSRS || isTooLossyForMediaMTX
}

func (s *show) drawLines(r *rand.Rand) {
	for s.lines == nil || s.isBeyondRange() {
		s.lines = make(map[leg]line)
		for _, name := range s.legs() {
			s.lines[name] = line{
				roundTrip: time.Duration(pick(r, 0, 0, 20, 100, 200, 300)) * time.Millisecond,
				loss:      pick(r, 0, 0, 0, 0.5, 1, maxLoss),
				room:      pick(r, 0, 0, 3, 5),
			}
		}
	}

	s.lines[originsLine] = s.lines[originsLine].on(originsLine)
}

// capacity is the Mbit/s that the encoders and viewers of all running shows may have.
const capacity = 4 * maxMbit

var traffic = semaphore.NewWeighted(capacity)

// runOnLines is run, once the machine has room for the show.
func runOnLines(t *testing.T, s show, flags string) *performance {
	weight := s.mbit * (1 + len(s.viewers()))
	if s.passphrase != "" {
		weight *= 2 // each packet is encrypted and decrypted
	}

	if s.uses(realorigin.SRS) {
		weight += 6 // it transcodes the sound
	}

	if s.browser {
		weight += 16
	}

	needed := int64(min(weight, capacity))
	if err := traffic.Acquire(t.Context(), needed); err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { traffic.Release(needed) })

	p, _ := run(t, s, flags)
	return p
}

// Other tests wait meanwhile, because capacity does not count the shows without lines.
func TestDrawnLines(t *testing.T) { //nolint:tparallel // see above
	origins := origins(t)
	others, _ := realorigin.Find(t)

	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			t.Parallel()
			s := drawOnLines(seed, origins[seed%uint64(len(origins))], others)
			runOnLines(t, s, fmt.Sprintf("-run DrawnLines -seed %d -seeds 1", seed))
		})
	}
}

// far returns a show at one peer with one long leg.
func far(name leg, l line, mbit int, encoder, viewer protocol, events ...event) show {
	s := simple("plain", encoder, events...)
	s.lines = map[leg]line{name: l}
	s.edge = name == edgesLine
	s.mbit = mbit
	s.only = []protocol{viewer}

	return s
}

func TestFixedLines(t *testing.T) {
	t.Parallel()
	long := line{roundTrip: 200 * time.Millisecond}
	lossy := line{roundTrip: 200 * time.Millisecond, loss: 0.5}
	tunnel := event{action: outage, leg: viewersLine, length: 11 * time.Second}

	runEach(t, map[realorigin.Kind]map[string]show{
		realorigin.Nginx: {
			"far-drain": far(originsLine, long, 6, rtmp, rtmp, event{action: drain}),
			"tunnel":    far(viewersLine, line{}, 4, rtmp, rtmp, tunnel),
		},
		realorigin.MediaMTX: {"far-edge": far(edgesLine, lossy, 2, rtmp, srt)},
	})
}

// Seeds rarely draw all limits of the range at once.
func TestHardLines(t *testing.T) {
	t.Parallel()
	worst := line{roundTrip: maxRoundTrip, loss: maxLoss}

	shows := make(map[string]show)
	for place, name := range map[string]leg{"origin": originsLine, "edge": edgesLine, "viewer": viewersLine} {
		for _, by := range []protocol{rtmp, flv, hls, srt, webRTC} {
			s := far(name, worst.on(name), maxMbit, rtmp, by, event{action: drain})
			s.keyInterval = 4 * time.Second
			s.catchUp = 40 * time.Second
			if by == srt {
				s.encoder = srt
			}

			// SRS can repeat only its last 1,000 packets of WebRTC, so a peer near it must do that.
			s.bothRoles = name == viewersLine || by == webRTC
			if name == originsLine && (by == webRTC || by == rtmp) {
				continue // beyond SRS itself; see docs/reference/promises.md
			}

			shows[fmt.Sprintf("far-%s-%s", place, by)] = s
		}
	}

	runEach(t, map[realorigin.Kind]map[string]show{realorigin.SRS: shows})
}

// MediaMTX rewrites the headers and key frames that nginx passes on.
func TestFixedMoveBetweenKinds(t *testing.T) {
	t.Parallel()
	all, _ := realorigin.Find(t)

	s := far(originsLine, line{}, 1, rtmp, rtmp, event{action: drain})
	s.clip = "b-frames"
	s.otherOrigin = all[slices.IndexFunc(all, func(p realorigin.Program) bool { return p.Kind == realorigin.Nginx })]

	runEach(t, map[realorigin.Kind]map[string]show{realorigin.MediaMTX: {"to-nginx": s}})
}

// Each outage ends just after an attempt of TCP, so media stays away for almost twice as long.
func TestHardLinesWithOutages(t *testing.T) {
	t.Parallel()

	shows := make(map[string]show)
	for place, name := range map[string]leg{"encoder": encodersLine, "origin": originsLine, "edge": edgesLine, "viewer": viewersLine} {
		for _, length := range []time.Duration{4 * time.Second, 8 * time.Second, 15 * time.Second} {
			s := far(name, line{}, 2, rtmp, rtmp, event{action: outage, leg: name, length: length})
			s.edge = true
			s.only = []protocol{flv, hls, webRTC}
			shows[fmt.Sprintf("%s-%v", place, length)] = s

			s.httpTS = true
			s.only = []protocol{ts}
			shows[fmt.Sprintf("%s-%v-TS", place, length)] = s
		}
	}

	runEach(t, map[realorigin.Kind]map[string]show{realorigin.SRS: shows})
}

// An edge that could fail over must wait too, if it is its own line that is down.
func TestHardLinesOfAnEdgeWithSeveralProxies(t *testing.T) {
	t.Parallel()

	shows := make(map[string]show)
	for name, peers := range map[string]deployment{"raft": raft, "redis": redis} {
		for _, length := range []time.Duration{4 * time.Second, 7 * time.Second, 8 * time.Second, 15 * time.Second} {
			s := far(edgesLine, line{}, 1, rtmp, rtmp, event{action: outage, leg: edgesLine, length: length})
			s.deployment = peers
			shows[fmt.Sprintf("%s-%v", name, length)] = s
		}
	}

	runEach(t, map[realorigin.Kind]map[string]show{realorigin.SRS: shows})
}

// runEach runs shows on the first origin of their kind.
func runEach(t *testing.T, shows map[realorigin.Kind]map[string]show) {
	for _, origin := range slices.CompactFunc(origins(t), func(a, b realorigin.Program) bool { return a.Kind == b.Kind }) {
		for name, s := range shows[origin.Kind] {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s.origin = origin
				runOnLines(t, s, "-run "+t.Name()).requireAllPlayed()
			})
		}
	}
}
