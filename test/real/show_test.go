//go:build full

package real

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/realorigin"
)

type protocol string

const (
	rtmp   protocol = "RTMP"
	flv    protocol = "HTTP-FLV"
	ts     protocol = "HTTP-TS"
	hls    protocol = "HLS"
	srt    protocol = "SRT"
	webRTC protocol = "WebRTC"
)

type deployment string

const (
	onePeer deployment = "one peer"
	raft    deployment = "three peers with Raft"
	redis   deployment = "three peers with Redis"
)

type action string

// The actions on an origin apply to the one that has the stream at that moment.
const (
	drain          action = "drain"
	move           action = "move"
	killOrigin     action = "kill origin"
	hangOrigin     action = "hang origin"
	restartOrigin  action = "restart origin"
	stopPeer       action = "stop"
	killPeer       action = "kill"
	hotRestart     action = "hot restart"
	encoderReturns action = "encoder returns"
	outage         action = "outage"
)

// The peers of a show. The encoder starts at the first and the viewers at the second, unless there
// is only one.
const (
	encodersPeer = "peer1"
	viewersPeer  = "peer2"
	thirdPeer    = "peer3"
	edgePeer     = "edge"
)

type event struct {
	after  time.Duration // since the event before it
	action action
	peer   string // for an action on a peer

	// For an outage:
	leg    leg
	length time.Duration
}

const testPassphrase = "only-for-this-test"

// show is all that decides a run.
type show struct {
	extras

	origin     realorigin.Program
	httpTS     bool // a vhost of SRS serves either HTTP-TS, or HTTP-FLV and HLS
	shortBatch bool // SRS keeps the shipped mw_latency; otherwise it has its default, the harder case
	stockH264  bool // SRS guesses the format of H.264 as it does by default
	oneOrigin  bool // otherwise a healthy origin is left after all events
	deployment deployment
	edge       bool // outside the cluster, in front of all peers
	bothRoles  bool // the peers run with -role both
	terminates bool // and with -whip-terminate
	clip       string
	encoder    protocol
	passphrase string        // of all SRT clients and origins; optional
	early      []protocol    // these viewers connect before the encoder
	soundStart time.Duration // the encoder sends no sound before it
	events     []event

	lines       map[leg]line       // nil: all is on loopback
	mbit        int                // the bit rate of the picture; 0: as low as it comes
	keyInterval time.Duration      // 0: that of the clip
	catchUp     time.Duration      // how long the first event may wait for a viewer that is behind
	otherOrigin realorigin.Program // optional; the kind of all origins but the first
	only        []protocol         // optional; leaves out the other viewers
	browser     bool               // Chromium watches too
	guests      guests             // optional

	channels string // more configuration for the first two peers
	hooks    string // the URL that the origins call when a stream is unpublished
}

// draw returns the show of a seed for an origin.
func draw(seed uint64, origin realorigin.Program) show {
	r := rand.New(rand.NewPCG(seed, 1))
	s := show{origin: origin, deployment: pick(r, onePeer, raft, redis), edge: r.IntN(2) == 0}
	s.clip = pick(r, clips.Kinds()...).Name
	for !s.originTakesClip() {
		s.clip = pick(r, clips.Kinds()...).Name
	}
	s.encoder = pick(r, s.encoders()...)
	s.httpTS = origin.Kind == realorigin.SRS && r.IntN(4) == 0
	for _, p := range s.viewers() {
		if r.IntN(4) == 0 {
			s.early = append(s.early, p)
		}
	}

	// MediaMTX refuses early viewers, so they try again. Chance would decide which of them gets the only IDR picture.
	if s.is(realorigin.MediaMTX) && s.hasOneIDR() {
		s.early = nil
	}

	count := pick(r, 1, 1, 2, 2, 3)
	if s.gop() > 5*time.Second {
		count = 1 // the allowed pauses would add up to minutes
	}
	for range count {
		// Most events take effect within seconds, so a short distance makes them overlap.
		e := event{after: time.Duration(r.IntN(pick(r, 2000, 8000))) * time.Millisecond}
		e.action = pick(r, drain, move, killOrigin, hangOrigin, restartOrigin, stopPeer, killPeer, hotRestart, encoderReturns)
		if e.action == stopPeer || e.action == killPeer || e.action == hotRestart {
			e.peer = pick(r, s.peers()...)
		}
		s.events = append(s.events, e)
	}

	if s.encoder == srt && r.IntN(2) == 0 {
		s.passphrase = testPassphrase
	}
	s.terminates = s.encoder == webRTC && r.IntN(2) == 0
	return s
}

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// peers returns the names of the peers. An edge comes last.
func (s *show) peers() []string {
	names := []string{encodersPeer}
	if s.deployment != onePeer {
		names = append(names, viewersPeer, thirdPeer)
	}
	if s.edge {
		names = append(names, edgePeer)
	}
	return names
}

func (s *show) kind() clips.Kind {
	kind := clips.Named(s.clip)
	kind.Opus = s.encoder == webRTC
	kind.Bitrate = s.mbit * 1e6
	kind.GOP = cmp.Or(s.keyInterval, kind.GOP)
	kind.Cues = kind.Cues || s.cues
	kind.KLV = s.dataTrack
	if s.languages {
		kind.Languages = len(s.events)
	}
	return kind
}

// hasOneIDR reports whether only the first picture of the clip is an IDR picture.
func (s *show) hasOneIDR() bool { return s.clip == "open-gop" || s.clip == "intra-refresh" }

// hidesKeyFramesFromSRS reports whether SRS finds no key frame at which to end a segment.
func (s *show) hidesKeyFramesFromSRS() bool {
	hasNone := s.clip == "sound-only" || (s.encoder == srt && s.hasOneIDR())

	return s.is(realorigin.SRS) && hasNone
}

// gop is the time between key frames, and the length of an HLS segment.
func (s *show) gop() time.Duration { return max(s.kind().GOP, 2*time.Second) }

// count returns how many events have one of the actions.
func (s *show) count(actions ...action) (n int) {
	for _, e := range s.events {
		if slices.Contains(actions, e.action) {
			n++
		}
	}
	return n
}

func (s *show) has(actions ...action) bool { return s.count(actions...) > 0 }

// downtime sums up the outages of some legs.
func (s *show) downtime(legs ...leg) (sum time.Duration) {
	for _, e := range s.events {
		if slices.Contains(legs, e.leg) {
			sum += e.length
		}
	}

	return sum
}

func (s *show) originIDs() []string {
	ids := []string{"origin1"}
	if s.oneOrigin {
		return ids
	}

	for range max(1, s.count(drain, move, killOrigin, hangOrigin, outage)) {
		ids = append(ids, fmt.Sprint("origin", len(ids)+1))
	}

	return ids
}

func (e event) String() string {
	text := fmt.Sprintf("+%.1f s %s", e.after.Seconds(), e.action)
	if e.action == outage {
		return fmt.Sprintf("%s of %s for %v", text, e.leg, e.length)
	}

	return strings.TrimSpace(text + " " + e.peer)
}

func (s *show) String() string {
	parts := []string{s.origin.Name, string(s.deployment)}
	if s.edge {
		parts = append(parts, "an edge")
	}
	if s.bothRoles {
		parts = append(parts, "-role both")
	}
	if s.terminates {
		parts = append(parts, "-whip-terminate")
	}
	parts = append(parts, fmt.Sprintf("%s by %s", s.clip, s.encoder))
	parts = append(parts, s.names()...)
	if s.passphrase != "" {
		parts = append(parts, "a passphrase")
	}
	if len(s.early) > 0 {
		parts = append(parts, fmt.Sprintf("early viewers %v", s.early))
	}
	for _, e := range s.events {
		parts = append(parts, e.String())
	}
	if s.isMixed() {
		parts = append(parts, "also "+s.otherOrigin.Name)
	}
	if s.browser {
		parts = append(parts, "Chromium")
	}
	if s.lines != nil {
		parts = append(parts, fmt.Sprintf("%d Mbit/s, GOP %v", s.mbit, s.kind().GOP))
	}
	for _, name := range s.legs() {
		if s.lines[name] != (line{}) {
			parts = append(parts, fmt.Sprintf("%s (%s)", name, s.lines[name]))
		}
	}
	return strings.Join(parts, ", ")
}
