//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/test/kit/peertest"
)

// clients place, move, forget and read streams through random peers and check the histories.
type clients struct {
	fleet      *Fleet
	began      time.Time     // time zero of all histories
	pace       time.Duration // the least time between two new streams of one worker
	http       http.Client
	faultStart atomic.Int64 // offset from began; 0: no fault is active
	streams    atomic.Int64 // started so far
	players    sync.WaitGroup

	mu         sync.Mutex
	applied    map[*peertest.Peer]uint64 // guarded by mu: highest index each peer reported
	checked    int                       // guarded by mu
	violations []string                  // guarded by mu
	unexpected map[string]int            // guarded by mu: counts of undocumented responses
}

const (
	concurrentStreams = 6
	clientsPerStream  = 3
	opsPerClient      = 4
	requestTimeout    = 6 * time.Second

	// usualLag bounds a follower's lag without faults: about 10 ms, plus a margin for a busy host.
	usualLag = 2 * time.Second
)

func newClients(f *Fleet) *clients {
	c := &clients{fleet: f, began: time.Now(), applied: make(map[*peertest.Peer]uint64), unexpected: make(map[string]int)}
	c.http.Transport = &http.Transport{DialContext: f.clientHost.DialContext, DisableKeepAlives: true}
	return c
}

// run starts new streams until ctx ends, then waits for those in progress.
func (c *clients) run(ctx context.Context) {
	defer c.players.Wait()
	var working sync.WaitGroup
	defer working.Wait()
	for range concurrentStreams {
		working.Go(func() {
			for ctx.Err() == nil {
				next := time.Now().Add(c.pace)
				c.contend(context.WithoutCancel(ctx), fmt.Sprintf("s%d", c.streams.Add(1)))
				wait(ctx, time.Until(next))
			}
		})
	}
}

// contend races several clients to place a new stream, runs random operations and checks the
// history. Players stay connected until the end, so the placement is not released.
func (c *clients) contend(ctx context.Context, stream string) {
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	var h history
	var group sync.WaitGroup
	for range clientsPerStream {
		group.Go(func() {
			c.invoke(ctx, &h, stream, play)
			for range opsPerClient - 1 {
				c.invoke(ctx, &h, stream, []action{play, play, read, read, look, look, move, forget}[rand.IntN(8)])
			}
		})
	}
	group.Wait()
	checked, wrong := h.check(c.fleet.steadyIDs())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checked += checked
	if wrong != "" {
		c.violations = append(c.violations, stream+": "+wrong)
	}
}

func (c *clients) now() time.Duration { return time.Since(c.began) }

// setHealthy sets whether usualLag applies. During a fault, lag is unbounded.
func (c *clients) setHealthy(healthy bool) { //nolint:revive // the state itself, not a mode
	since := int64(0)
	if !healthy {
		since = int64(c.now())
	}
	c.faultStart.Store(since)
}

// invoke runs one operation on a random peer and records it.
func (c *clients) invoke(ctx context.Context, h *history, stream string, a action) {
	peer := c.fleet.peer(rand.IntN(fleetSize))
	q := invocation{action: a, peer: peer.Node, at: c.now()}
	q.since = q.at
	if a == play || a == look {
		q.since = c.staleBound(q.at)
	}
	applied := c.lastApplied(peer)
	var out outcome
	var err error
	if a == play {
		out.placed.origin, _, err = c.play(ctx, peer, steadyApp+"/"+stream)
	} else {
		if a == move {
			q.to = c.fleet.steady[rand.IntN(len(c.fleet.steady))].Server()
		}
		out, err = callAPI(ctx, peer, q, stream)
	}
	out.at = c.now()
	c.checkMonotonic(peer, applied, out)
	switch {
	case errors.Is(err, errNotSent):
		return
	case errors.Is(err, errUnknown):
		if a == read || a == look {
			return
		}
		out.at = never
	case err != nil:
		c.recordUnexpected(err)
		out.at = never
	}
	h.record(exchange{q, out})
}

// lastApplied returns the highest log index that peer has reported.
func (c *clients) lastApplied(peer *peertest.Peer) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.applied[peer]
}

// checkMonotonic checks that a response is no older than the index reported before the request.
func (c *clients) checkMonotonic(peer *peertest.Peer, applied uint64, out outcome) {
	if out.applied == 0 || exited(peer) {
		return
	}
	if out.applied < applied {
		c.fleet.violated("%s reported index %d, then answered from index %d", peer.Node, applied, out.applied)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applied[peer] = max(c.applied[peer], out.applied)
}

// exited reports whether p's process is gone. If so, a response may come from its successor.
func exited(p *peertest.Peer) bool {
	select {
	case <-p.Done():
		return true
	default:
		return false
	}
}

// staleBound returns the earliest time that a local read may reflect.
func (c *clients) staleBound(now time.Duration) time.Duration {
	if since := time.Duration(c.faultStart.Load()); since != 0 {
		now = min(now, since)
	}
	return now - usualLag
}

var (
	errNotSent = errors.New("request not sent")
	errUnknown = errors.New("outcome unknown")
)

// recordUnexpected counts a response that no client should get.
func (c *clients) recordUnexpected(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unexpected[err.Error()]++
}

// results returns the number of checked operations and the violations.
func (c *clients) results() (checked int, violations []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for what, times := range c.unexpected {
		violations = append(violations, fmt.Sprintf("unexpected response, %d times: %s", times, what))
	}
	slices.Sort(violations)
	return c.checked, append(violations, c.violations...)
}

// play connects a player until ctx ends. The channel closes when either side disconnects.
func (c *clients) play(ctx context.Context, peer *peertest.Peer, path string) (origin string, left <-chan struct{}, err error) {
	requestCtx, cancel := context.WithCancel(ctx)
	late := time.AfterFunc(requestTimeout, cancel)
	request, err := http.NewRequestWithContext(requestCtx, http.MethodGet, "http://"+peer.HTTP+"/"+path+".flv", nil)
	if err != nil {
		cancel()
		return "", nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		cancel()
		return "", nil, transportError(err)
	}
	if response.StatusCode == http.StatusOK && late.Stop() {
		playing := make(chan struct{})
		c.players.Go(func() {
			defer close(playing)
			defer cancel()
			defer response.Body.Close()
			_, _ = io.Copy(io.Discard, response.Body) // until either side leaves
		})
		return response.Header.Get(servedBy), playing, nil
	}
	defer cancel()
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return "", nil, errUnknown
	}
	return "", nil, statusError("play", response.StatusCode, body)
}

// transportError distinguishes an unsent request from an unanswered one.
func transportError(err error) error {
	var op *net.OpError
	if errors.As(err, &op) && op.Op == "dial" {
		return errNotSent
	}
	return errUnknown
}

// statusError converts an HTTP failure. After a 503 the outcome is unknown.
func statusError(what string, status int, body []byte) error {
	if status == http.StatusServiceUnavailable {
		return errUnknown
	}
	return fmt.Errorf("%s: %d %s", what, status, body)
}

// callAPI runs any operation except play through the system API.
func callAPI(ctx context.Context, peer *peertest.Peer, q invocation, stream string) (outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	path := "/api/v1/placements/__defaultVhost__/" + steadyApp + "/" + stream
	method := http.MethodGet
	body := any(nil)
	switch q.action {
	case read:
		path += "?consistent"
	case look: // only lists report the applied index
		path = "/api/v1/placements?prefix=" + steadyApp + "/" + stream
	case move:
		method = http.MethodPut
		body = map[string]string{"origin": q.to}
	case forget:
		method = http.MethodDelete
	case play:
	}
	status, text, err := peer.Try(ctx, method, path, body)
	switch {
	case err != nil:
		return outcome{}, transportError(err)
	case status == http.StatusNotFound:
		return outcome{}, nil
	case status != http.StatusOK:
		return outcome{}, statusError(string(q.action), status, text)
	case q.action == move, q.action == forget:
		return outcome{found: true}, nil
	case q.action == look:
		return parseList(text, stream)
	}
	var reply struct{ Data peertest.PlacementState }
	err = json.Unmarshal(text, &reply)
	if err != nil {
		return outcome{}, err
	}
	return outcome{placed: placement{reply.Data.Origin, reply.Data.Epoch}}, nil
}

// parseList finds a stream's placement in the response to a prefix query.
func parseList(list []byte, stream string) (out outcome, err error) {
	var reply struct {
		Data struct {
			Placements []peertest.PlacementState
			Freshness  struct{ Applied uint64 }
		}
	}
	err = json.Unmarshal(list, &reply)
	if err != nil {
		return outcome{}, err
	}
	for _, p := range reply.Data.Placements {
		if p.Name == stream {
			out.placed = placement{p.Origin, p.Epoch}
		}
	}
	out.applied = reply.Data.Freshness.Applied
	return out, nil
}
