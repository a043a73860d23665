//go:build full

package real

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/judge"
	"srsx/test/kit/realorigin"
)

// clipLength outlasts the longest show.
const clipLength = 120 * time.Second

// startTrips is the round trips that the encoder and then a viewer take to connect and to reach full speed.
const startTrips = 20

// vlcDelay is how far behind the encoder VLC plays HLS.
const vlcDelay = 20 * time.Second

// encryptedOverlap is how long an encoder with a passphrase feeds the origin that it leaves.
const encryptedOverlap = 12 * time.Second

// guests are further players, which join before the first event.
type guests interface {
	join(p *performance)
	check(p *performance)
}

// performance is one run of a show, through the peers and at an origin alone.
type performance struct {
	*show
	*stage

	t         *testing.T
	promises  promises
	encoder   *encoder
	rungs     []*encoder       // of the further streams of a ladder
	window    *judge.Recording // see rewind
	viewers   []*viewer
	control   *encoder // publishes to the origin alone
	controls  map[protocol]*viewer
	spent     map[string]bool // ids of origins that take no more streams
	followUps []followUp
	// The viewers must play from the first event to the end.
	began, ended time.Time
	inspections  []inspection
	notes        []string
}

// note adds a line to the report. Shows run side by side, so each logs its report in one piece.
func (p *performance) note(format string, args ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, args...))
}

// perform runs a show to its end.
func perform(t *testing.T, s *show) *performance {
	length := clipLength
	if (s.ladder || s.languages) && len(s.events) > 1 {
		length = broadcastLength
	}

	clip := clips.Make(t, s.kind(), length)
	p := &performance{show: s, stage: s.setUp(t), t: t, promises: readPromises(t), spent: make(map[string]bool)}
	p.cast(clip)
	if s.ladder {
		p.castLadder(length)
	}
	p.note("logs and recordings (kept with -artifacts): %s", t.ArtifactDir())
	t.Cleanup(func() { t.Logf("%s\n%s", s, strings.Join(p.notes, "\n")) })

	var players *choosers
	if s.ladder || s.languages {
		players = p.newChoosers()
	}

	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()

	atEncoder := withSeat(ctx, p.hosts[encodersHost], s.encodersWay())
	atViewers := withSeat(ctx, p.hosts[viewersHost], s.viewersWay())
	clients.Go(func() { p.inspect(ctx, stream) })
	if s.lines != nil && s.is(realorigin.SRS) {
		clients.Go(func() { p.holdStreamAlone(ctx, clip.Kind) })
	}

	var late []*viewer
	for _, v := range p.allViewers() {
		if slices.Contains(s.early, v.protocol) {
			clients.Go(func() { v.run(atViewers) })
		} else {
			late = append(late, v)
		}
	}
	time.Sleep(time.Second)
	clients.Go(func() { p.encoder.run(atEncoder) })
	clients.Go(func() { p.control.run(atEncoder) })
	for _, rung := range p.rungs {
		clients.Go(func() { rung.run(atEncoder) })
	}
	time.Sleep(2500 * time.Millisecond) // so that the others join in the middle of a GOP
	for _, v := range late {
		clients.Go(func() { v.run(atViewers) })
	}
	time.Sleep(s.gop() + 3*time.Second + startTrips*max(s.encodersWay().roundTrip, s.viewersWay().roundTrip))
	p.awaitFullSpeed()

	if s.browser {
		time.Sleep(s.gop()) // hls.js gives up without a playlist
		b := p.openScreens()
		clients.Go(func() { p.followScreens(ctx, b) })
		time.Sleep(2 * s.gop())
	}

	if s.guests != nil {
		s.guests.join(p)
	}

	p.runEvents(players)
	if s.lines != nil && s.has(drain, move) {
		p.pass(s.gop() + analysisTime + startTrips*s.lines[originsLine].roundTrip) // until the move has ended
	}

	if s.passphrase != "" && s.has(drain, move) {
		p.pass(encryptedOverlap)
	}

	if s.guests != nil {
		p.pass(vlcDelay)
	}

	p.ended = time.Now()
	if s.guests != nil {
		s.guests.check(p)
	}
	if s.longWindow {
		p.window = p.rewind()
	}

	return p
}

// runEvents returns when a viewer that has not come back has exceeded its limit. players may be nil.
func (p *performance) runEvents(players *choosers) {
	if players != nil {
		players.open()
		defer players.stop()
	}

	p.began = time.Now()
	last := p.began
	for _, e := range p.events {
		p.pass(e.after)
		p.trigger(e)
		last = time.Now()

		if players != nil {
			players.chooseAfter(e)
		}
	}

	p.pass(p.longestPause() + 2*time.Second - time.Since(last))
	p.pass(p.backlogTime() - time.Since(p.began))
}

// backlogTime is how long WebRTC viewers may need to recover from an outage before the origin. The origin passes the
// backlog on at once, and cannot repeat what is lost of it. A loss shows only in the next whole picture, so an earlier end
// would count it for one viewer and not for the other.
func (s *show) backlogTime() time.Duration {
	const nextKeyFrames = 12 * time.Second // three GOPs at the highest bit rate

	down := s.downtime(encodersLine, originsLine)
	if down == 0 || !slices.Contains(s.viewers(), webRTC) {
		return 0
	}

	return 3*down + nextKeyFrames // TCP waits up to twice as long, and catches up at three times the bit rate or more
}

// holdStreamAlone plays from the origin alone while its encoder connects. Without a player, SRS before 7.0.127
// can forget the stream during a slow handshake, and the show would have nothing to compare with.
func (p *performance) holdStreamAlone(ctx context.Context, kind clips.Kind) {
	const longestHandshake = 6 * time.Second

	ctx, cancel := context.WithTimeout(ctx, longestHandshake)
	defer cancel()

	holder := viewer{servers: p.control.servers, protocol: rtmp, place: atOrigin, kind: kind}
	holder.run(withSeat(ctx, p.hosts[aloneHost], line{}))
}

// cast creates the clients.
func (p *performance) cast(clip *clips.Clip) {
	alone := []server{{Ports: p.startOriginAt(p.t, p.hosts[aloneHost], aloneHost).Ports, name: "origin", kind: p.origin.Kind}}
	alone[0].passphrase = p.passphrase
	newViewer := func(by protocol, at place, servers []server) *viewer {
		return &viewer{servers: servers, protocol: by, place: at, kind: clip.Kind}
	}
	p.encoder = &encoder{servers: p.startingAt(encodersPeer), protocol: p.show.encoder, clip: clip, soundStart: p.soundStart}
	p.control = &encoder{servers: alone, protocol: p.show.encoder, clip: clip, soundStart: p.soundStart}
	p.controls = make(map[protocol]*viewer)
	for _, by := range p.show.viewers() {
		p.controls[by] = newViewer(by, atOrigin, alone)
		if !p.edge || p.lines == nil { // the viewers' line leads to one place
			p.viewers = append(p.viewers, newViewer(by, atProxy, p.startingAt(viewersPeer)))
		}
		if p.edge {
			edge := server{Ports: p.stage.peers[edgePeer].Ports, name: edgePeer, kind: p.origin.Kind, passphrase: p.passphrase}
			p.viewers = append(p.viewers, newViewer(by, atEdge, []server{edge}))
		}
	}
}

func (p *performance) allViewers() []*viewer {
	all := slices.Clone(p.viewers)
	for _, v := range p.controls {
		all = append(all, v)
	}
	return all
}

func (p *performance) longestPause() (longest time.Duration) {
	for _, v := range p.viewers {
		longest = max(longest, p.promises.to(v, p.show).pause)
	}
	return longest
}
