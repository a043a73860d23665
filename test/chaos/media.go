//go:build linux

package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

const (
	encoders       = 20
	players        = 60
	reconnectAfter = 200 * time.Millisecond
)

// media runs encoders and players on all peers. A disconnected or refused client moves to the next
// peer. Frame numbers advance even while an encoder is disconnected.
type media struct {
	fleet    *Fleet
	encoders []*encoder
	players  []*player
}

// mediaClient tracks the peer that an encoder or player uses.
type mediaClient struct {
	peer      atomic.Int32
	firstPeer int          // at the start of the measurement
	cuts      atomic.Int32 // sessions that the peer has ended since then
}

// resetStats starts a measurement.
func (c *mediaClient) resetStats() {
	c.firstPeer = int(c.peer.Load())
	c.cuts.Store(0)
}

// encoder publishes one stream.
type encoder struct {
	mediaClient
	name string
}

// player plays one stream.
type player struct {
	mediaClient
	of *encoder

	mu    sync.Mutex
	stats playerStats // guarded by mu
}

type playerStats struct {
	frames, lost int
	longest      time.Duration // between two frames
	last         int64         // number of the last frame; -1: none yet
	at           time.Time     // of the last frame
}

func newMedia(f *Fleet) *media {
	m := &media{fleet: f}
	for i := range encoders {
		e := &encoder{name: fmt.Sprintf("cam%d", i)}
		e.peer.Store(int32(i % fleetSize))
		m.encoders = append(m.encoders, e)
	}
	for i := range players { // spread each stream's players over the peers
		p := &player{of: m.encoders[i%encoders], stats: playerStats{last: -1}}
		p.peer.Store(int32((i + i/encoders) % fleetSize))
		m.players = append(m.players, p)
	}
	return m
}

func (m *media) run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, e := range m.encoders {
		running.Go(func() {
			pattern := mediatest.NewPattern(e.name)
			m.rotate(ctx, &e.mediaClient, func(to mediatest.Target) { e.publish(ctx, to, pattern) }, pattern.Skip)
		})
	}
	for _, p := range m.players {
		running.Go(func() {
			m.rotate(ctx, &p.mediaClient, func(at mediatest.Target) { p.play(ctx, at) }, func(time.Duration) {})
		})
	}
}

// rotate runs a session on each peer in turn until ctx ends. It reports each pause between
// sessions.
func (m *media) rotate(ctx context.Context, g *mediaClient, stay func(mediatest.Target), onPause func(time.Duration)) {
	for ctx.Err() == nil {
		at := int(g.peer.Load())
		stay(mediatest.Target{Addr: m.fleet.peer(at).RTMP, From: m.fleet.clientHost, App: mediaApp})
		left := time.Now()
		g.peer.Store(int32((at + 1) % fleetSize))
		select {
		case <-ctx.Done():
		case <-time.After(reconnectAfter):
		}
		onPause(time.Since(left))
	}
}

// connectTimeout bounds session setup: a paused peer accepts connections but never answers.
const connectTimeout = 3 * time.Second

// connect dials and runs begin within connectTimeout.
func connect(ctx context.Context, to mediatest.Target, begin func(*mediatest.Client) error) (*mediatest.Client, error) {
	dialCtx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(connectTimeout, cancel)
	c, err := mediatest.Dial(dialCtx, to)
	if err != nil {
		cancel()
		return nil, err
	}
	err = begin(c)
	if err != nil || !late.Stop() {
		cancel()
		c.Close()
		return nil, fmt.Errorf("start session: %w", err)
	}
	context.AfterFunc(ctx, cancel)
	return c, nil
}

func (e *encoder) publish(ctx context.Context, to mediatest.Target, p *mediatest.Pattern) {
	began := time.Now()
	c, err := connect(ctx, to, func(c *mediatest.Client) error { return c.Publish(e.name) })
	p.Skip(time.Since(began))
	if err != nil {
		return
	}
	defer c.Close()
	_ = c.Send(ctx, p) // until either side ends it
	if ctx.Err() == nil {
		e.cuts.Add(1)
	}
}

func (p *player) play(ctx context.Context, at mediatest.Target) {
	c, err := connect(ctx, at, func(c *mediatest.Client) error { return c.Play(p.of.name) })
	if err != nil {
		return
	}
	defer c.Close()
	for {
		_, number, err := c.NextFrame()
		if err != nil {
			break
		}
		p.mu.Lock()
		p.stats.frame(int64(number))
		p.mu.Unlock()
	}
	if ctx.Err() == nil {
		p.cuts.Add(1)
	}
}

// frame counts one frame. It ignores frames that the origin repeats after a reconnect.
func (s *playerStats) frame(number int64) {
	if number <= s.last {
		return
	}
	now := time.Now()
	if s.last >= 0 {
		s.lost += int(number - s.last - 1)
		s.longest = max(s.longest, now.Sub(s.at))
	}
	s.frames++
	s.last = number
	s.at = now
}

// awaitFlow waits until each player has got new frames.
func (m *media) awaitFlow() {
	before := make([]int, len(m.players))
	for i, p := range m.players {
		before[i] = p.snapshot().frames
	}
	var waiting []string
	flows := waittest.Poll(waitTimeout, func() bool {
		waiting = waiting[:0]
		for i, p := range m.players {
			if p.snapshot().frames == before[i] {
				waiting = append(waiting, fmt.Sprintf("%s from peer%d to peer%d", p.of.name, p.of.peer.Load()+1, p.peer.Load()+1))
			}
		}
		return len(waiting) == 0
	})
	if !flows {
		m.fleet.violated("not within %v: every player receives frames; none came of %q", waitTimeout, waiting)
	}
}

func (p *player) snapshot() playerStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stats
}

// resetStats starts a measurement.
func (m *media) resetStats() {
	for _, e := range m.encoders {
		e.resetStats()
	}
	for _, p := range m.players {
		p.resetStats()
		p.mu.Lock()
		p.stats.lost = 0
		p.stats.longest = 0
		p.mu.Unlock()
	}
}

// losses sums the players' losses since resetStats. Only a fault of a client's own peer may cut
// that client. A fault of the encoder's peer or of an origin may cost frames.
func (m *media) losses() (lost int, longest time.Duration, violations []string) {
	for _, e := range m.encoders {
		if cuts := e.cuts.Load(); cuts > 0 && !m.fleet.harmed(e.firstPeer) {
			violations = append(violations, fmt.Sprintf("the encoder of %s was cut %d times; peer%d was not harmed", e.name, cuts, e.firstPeer+1))
		}
	}
	for _, p := range m.players {
		s := p.snapshot()
		lost += s.lost
		longest = max(longest, s.longest, time.Since(s.at))
		if m.fleet.harmed(p.firstPeer) {
			continue
		}
		who := fmt.Sprintf("a player at peer%d of %s, published at peer%d,", p.firstPeer+1, p.of.name, p.of.firstPeer+1)
		if cuts := p.cuts.Load(); cuts > 0 {
			violations = append(violations, fmt.Sprintf("%s was cut %d times; its peer was not harmed", who, cuts))
		}
		sourceHarmed := m.fleet.harmed(p.of.firstPeer) || m.fleet.mediaHarmed()
		if s.lost > 0 && !sourceHarmed {
			violations = append(violations, fmt.Sprintf("%s lost %d frames; no peer or origin on their way was harmed", who, s.lost))
		}
	}
	slices.Sort(violations)
	return lost, longest, violations
}
