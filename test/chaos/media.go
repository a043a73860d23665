//go:build linux

package chaos

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/test/mediatest"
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
	firstPeer int // at the start of the measurement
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
	cuts         int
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
	if err = begin(c); err != nil || !late.Stop() {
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
		p.mu.Lock()
		defer p.mu.Unlock()
		p.stats.cuts++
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
	s.last, s.at = number, now
}

// awaitFlow waits until each player has got new frames.
func (m *media) awaitFlow() {
	before := make([]int, len(m.players))
	for i, p := range m.players {
		before[i] = p.snapshot().frames
	}
	m.fleet.expect(waitTimeout, "every player receives frames", func() bool {
		for i, p := range m.players {
			if p.snapshot().frames == before[i] {
				return false
			}
		}
		return true
	})
}

func (p *player) snapshot() playerStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stats
}

// resetStats starts a measurement.
func (m *media) resetStats() {
	for _, e := range m.encoders {
		e.firstPeer = int(e.peer.Load())
	}
	for _, p := range m.players {
		p.firstPeer = int(p.peer.Load())
		p.mu.Lock()
		p.stats.lost, p.stats.cuts, p.stats.longest = 0, 0, 0
		p.mu.Unlock()
	}
}

// losses sums the players' losses since resetStats. A loss is a violation unless the fault harmed
// the player's or the encoder's peer.
func (m *media) losses() (lost int, longest time.Duration, violations []string) {
	for _, p := range m.players {
		s := p.snapshot()
		lost += s.lost
		longest = max(longest, s.longest, time.Since(s.at))
		if m.fleet.harmed(p.firstPeer) || m.fleet.harmed(p.of.firstPeer) || s.lost == 0 && s.cuts == 0 {
			continue
		}
		violations = append(violations, fmt.Sprintf(
			"%s, published at peer%d and played at peer%d, lost %d frames and was cut %d times; neither peer was harmed",
			p.of.name, p.of.firstPeer+1, p.firstPeer+1, s.lost, s.cuts))
	}
	slices.Sort(violations)
	return lost, longest, violations
}
