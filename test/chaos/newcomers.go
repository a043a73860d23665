//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
)

// newcomers play one new stream after another. A refused player retries on a random available peer,
// as behind a load balancer. Players that arrive before the fault stay and reconnect; later ones
// leave at once.
type newcomers struct {
	clients *clients

	mu         sync.Mutex
	faultStart time.Time         // guarded by mu: zero before the fault
	origins    map[string]string // guarded by mu: by stream, for players that stay
	last       time.Time         // guarded by mu: arrival of the last admitted player
	admitted   time.Time         // guarded by mu: when it was admitted
	waited     time.Duration     // guarded by mu: longest wait since faultStart
}

const newcomerPace = 100 * time.Millisecond

func newNewcomers(c *clients) *newcomers {
	return &newcomers{clients: c, admitted: time.Now(), origins: make(map[string]string)}
}

func (n *newcomers) run(ctx context.Context) {
	var staying sync.WaitGroup
	defer staying.Wait()
	pace := time.NewTicker(newcomerPace)
	defer pace.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		name := fmt.Sprintf("new%d", i)
		visit, leave := context.WithCancel(ctx)
		arrived := time.Now()
		origin, left, err := n.connect(visit, name)
		if err == nil && n.admit(name, origin, arrived) {
			staying.Go(func() { defer leave(); n.stay(visit, name, left) })
		} else {
			leave()
		}
		select {
		case <-ctx.Done():
		case <-pace.C:
		}
	}
}

// connect retries until a peer admits the player or ctx ends.
func (n *newcomers) connect(ctx context.Context, name string) (origin string, left <-chan struct{}, err error) {
	for ctx.Err() == nil {
		if present := n.clients.fleet.present(); len(present) > 0 {
			peer := n.clients.fleet.peer(present[rand.IntN(len(present))])
			origin, left, err = n.clients.play(ctx, peer, steadyApp+"/"+name)
			if err == nil {
				return origin, left, nil
			}
			if !errors.Is(err, errNotSent) && !errors.Is(err, errUnknown) {
				n.clients.recordUnexpected(err)
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(newcomerPace):
		}
	}
	return "", nil, ctx.Err()
}

// admit records an admitted player and reports whether it stays.
func (n *newcomers) admit(name, origin string, arrived time.Time) (stays bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.last = arrived
	n.admitted = time.Now()
	stays = n.faultStart.IsZero()
	if stays {
		n.origins[name] = origin
	} else {
		n.waited = max(n.waited, time.Since(arrived))
	}
	return stays
}

// stay keeps a player connected until ctx ends.
func (n *newcomers) stay(ctx context.Context, name string, left <-chan struct{}) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-left:
		}
		var err error
		_, left, err = n.connect(ctx, name)
		if err != nil {
			return
		}
	}
}

// beginFault makes later players leave at once.
func (n *newcomers) beginFault() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.faultStart = time.Now()
}

// admittedSince reports whether a player that arrived after moment was admitted.
func (n *newcomers) admittedSince(moment time.Time) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.last.After(moment)
}

func (n *newcomers) lastAdmission() time.Time {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.admitted
}

// longestWait returns the longest admission time since the fault began.
func (n *newcomers) longestWait() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.waited
}

// lost compares the states before and after the fault. Streams that stayed in use must keep their
// origin and generation.
func (n *newcomers) lost(before, now *fsm.State) (violations []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	after := make(map[string]fsm.Placement)
	for p := range now.Placements() {
		after[p.Stream.Name] = p
	}
	for name, origin := range n.origins {
		if is := after[name]; origin != string(is.Origin) {
			violations = append(violations, fmt.Sprintf("%s was placed at %s and is at %q", name, origin, is.Origin))
		}
	}
	for p := range before.Placements() {
		unharmed := p.Stream.App == mediaApp && !n.clients.fleet.mediaHarmed()
		stays := n.origins[p.Stream.Name] != "" || unharmed
		is := after[p.Stream.Name]
		strayed := is.Origin != p.Origin && !n.clients.fleet.mayMove(p.Stream)
		changed := strayed || is.Generation != p.Generation
		if stays && changed {
			violations = append(violations, fmt.Sprintf("%s was placed at %s in epoch %d and is at %q in epoch %d",
				p.Stream.Name, p.Origin, p.Generation, is.Origin, is.Generation))
		}
	}
	slices.Sort(violations)
	return violations
}
