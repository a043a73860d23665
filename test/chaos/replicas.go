//go:build linux

package chaos

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// replicas samples the peers' states and checks that they are equal at equal log indexes. It is
// safe for concurrent use.
type replicas struct {
	fleet *Fleet

	mu      sync.Mutex
	hashes  map[uint64]stateSample // guarded by mu; by index
	origins map[streamEpoch]string // guarded by mu
}

type stateSample struct {
	hash uint64
	peer string
}

// streamEpoch identifies a placement, which must have only one origin.
type streamEpoch struct {
	stream fsm.Stream
	epoch  uint64
}

func newReplicas(f *Fleet) *replicas {
	return &replicas{fleet: f, hashes: make(map[uint64]stateSample), origins: make(map[streamEpoch]string)}
}

const sampleInterval = time.Second

// follow compares the states of all peers until ctx ends.
func (c *replicas) follow(ctx context.Context) {
	var following sync.WaitGroup
	defer following.Wait()
	for i := range fleetSize {
		following.Go(func() { c.followOne(ctx, i) })
	}
}

func (c *replicas) followOne(ctx context.Context, i int) {
	pace := time.NewTicker(sampleInterval)
	defer pace.Stop()
	var before uint64 // index
	var of *peertest.Peer
	for {
		select {
		case <-ctx.Done():
			return
		case <-pace.C:
		}
		p := c.fleet.peer(i)
		if p != of {
			before = 0
			of = p
		}
		s, err := fetchState(ctx, p)
		if err != nil || exited(p) {
			continue // the peer is down or cannot confirm its state
		}
		if s.Index() < before {
			c.fleet.violated("%s went back from index %d to %d", p.Node, before, s.Index())
		}
		before = s.Index()
		c.compare(p.Node, s)
	}
}

func fetchState(ctx context.Context, p *peertest.Peer) (*fsm.State, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	status, body, err := p.Try(ctx, http.MethodGet, "/api/v1/snapshot", nil)
	if err != nil {
		return nil, err
	}
	if status != http.StatusOK {
		return nil, fmt.Errorf("snapshot: %d %s", status, body)
	}
	return fsm.Restore(bytes.NewReader(body))
}

// compare checks a state against earlier samples.
func (c *replicas) compare(peer string, s *fsm.State) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := stateSample{s.Hash(), peer}
	if first, seen := c.hashes[s.Index()]; !seen {
		c.hashes[s.Index()] = now
	} else if first.hash != now.hash {
		c.fleet.violated("%s and %s differ at entry %d of the log", first.peer, peer, s.Index())
	}
	for p := range s.Placements() {
		o := streamEpoch{p.Stream, p.Generation}
		if first, seen := c.origins[o]; !seen {
			c.origins[o] = string(p.Origin)
		} else if first != string(p.Origin) && !c.fleet.mayMove(p.Stream) {
			c.fleet.violated("%s has two origins, %s and %s, in epoch %d", p.Stream, first, p.Origin, p.Generation)
		}
	}
}

// settle waits until all peers have the same state and it satisfies fits.
func (c *replicas) settle(ctx context.Context, what string, fits func(*fsm.State) bool) {
	// A new leader waits a minute for a lost peer. Playing its streams then holds them a little
	// longer.
	const limit = waitTimeout + time.Minute
	var last []string
	settled := waittest.Poll(limit, func() bool {
		last = last[:0]
		var first *fsm.State
		agreed := true
		for i := range fleetSize {
			p := c.fleet.peer(i)
			s, err := fetchState(ctx, p)
			if err != nil {
				agreed = false
				last = append(last, fmt.Sprintf("%s: %v", p.Node, err))
				continue
			}
			if first == nil {
				first = s
			}
			agreed = agreed && s.Index() == first.Index() && s.Hash() == first.Hash() && fits(s)
			last = append(last, fmt.Sprintf("%s: entry %d, %d placements%s", p.Node, s.Index(), s.Len(), firstOf(s)))
		}
		if !agreed {
			wait(ctx, 100*time.Millisecond) // each round costs five snapshots
		}
		return agreed
	})
	if !settled {
		c.fleet.violated("not within %v: %s; %q", limit, what, last)
	}
}

// firstOf describes one placement of a state, if there is any.
func firstOf(s *fsm.State) string {
	for p := range s.Placements() {
		return fmt.Sprintf(", one of them %+v", p)
	}
	return ""
}
