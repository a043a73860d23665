package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"srsx/cluster/node"
)

// network carries messages between hosts: late, out of order, twice or never.
type network struct {
	random seededRand

	mu    sync.Mutex // guards what follows
	hosts map[string]*host
	cut   map[[2]string]bool      // one way
	cutAt map[[2]string]time.Time // since when; only for those in cut
	mtu   map[string]int          // by host: the bytes of the largest message to or from it
	loss  int                     // percent of messages
	slow  time.Duration           // maximum delay
	far   time.Duration           // further delay of every message

	gossipPasses bool // in a partition
}

const usualDelay = 2 * time.Millisecond

func newNetwork(d seededRand) *network {
	return &network{
		random: d, hosts: make(map[string]*host), cut: make(map[[2]string]bool), cutAt: make(map[[2]string]time.Time),
		mtu: make(map[string]int), slow: usualDelay,
	}
}

// host is one run of a peer's process.
type host struct {
	net  *network
	id   string
	life context.Context //nolint:containedctx // ends with the process
	die  context.CancelCauseFunc

	mu       sync.Mutex // guards handlers
	handlers map[byte]handler
}

type handler func(ctx context.Context, from string, request []byte) ([]byte, error)

var errKilled = errors.New("process killed")

func (n *network) start(id string) *host {
	h := &host{net: n, id: id, handlers: make(map[byte]handler)}
	h.life, h.die = context.WithCancelCause(context.Background())
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hosts[id] = h
	return h
}

// kill ends a process: nothing that it sends from now on arrives.
func (h *host) kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if h.net.hosts[h.id] == h {
		delete(h.net.hosts, h.id)
	}
	h.die(errKilled)
}

func (h *host) alive() bool { return h.life.Err() == nil }

func (n *network) host(id string) *host {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[id]
}

// partition cuts some hosts off from the rest. ways is 1 for outgoing, 2 for incoming and 3 for
// both.
func (n *network) partition(all, some []string, ways int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, a := range some {
		for _, b := range all {
			if slices.Contains(some, b) {
				continue
			}
			if !n.cut[[2]string{a, b}] && !n.cut[[2]string{b, a}] {
				n.cutAt[[2]string{a, b}] = time.Now()
				n.cutAt[[2]string{b, a}] = time.Now()
			}
			n.cut[[2]string{a, b}] = n.cut[[2]string{a, b}] || ways&1 != 0
			n.cut[[2]string{b, a}] = n.cut[[2]string{b, a}] || ways&2 != 0
		}
	}
}

// degrade sets the loss rate and the maximum delay.
func (n *network) degrade(loss int, slow time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.loss = loss
	n.slow = slow
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	n.loss = 0
	n.slow = usualDelay
}

func (n *network) delayAll(far time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.far = far
}

// narrow makes a host lose the messages of more than size bytes. 0 ends that.
func (n *network) narrow(id string, size int) {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.mtu[id] = size
}

func (n *network) fits(from, to string, size int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()

	return !slices.ContainsFunc([]int{n.mtu[from], n.mtu[to]}, func(mtu int) bool { return mtu > 0 && size > mtu })
}

// reaches reports whether two hosts run and hear each other.
func (n *network) reaches(a, b string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[a] != nil && n.hosts[b] != nil && !n.cut[[2]string{a, b}] && !n.cut[[2]string{b, a}]
}

// spareGossip lets hosts that are cut off stay live members.
func (n *network) spareGossip() {
	n.mu.Lock()
	defer n.mu.Unlock()

	n.gossipPasses = true
}

// seemsAlive is what gossip tells one host about another. It takes a host that is cut off for failed, after a while.
func (n *network) seemsAlive(to, id string) bool {
	const failAfter = 6 * time.Second

	n.mu.Lock()
	defer n.mu.Unlock()

	isCut := !n.gossipPasses && n.cut[[2]string{to, id}] && n.cut[[2]string{id, to}]

	return n.hosts[id] != nil && (!isCut || time.Since(n.cutAt[[2]string{to, id}]) < failAfter)
}

func (n *network) passes(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.cut[[2]string{from, to}]
}

// send calls arrive when the message is delivered: never, once or twice. Its argument is nil if the
// host is not running.
func (h *host) send(to, message string, arrive func(at *host)) {
	n := h.net
	r := n.random.forEvent(h.id, to, message)
	n.mu.Lock()
	loss := n.loss
	slow := n.slow
	far := n.far
	n.mu.Unlock()
	copies := 1
	if chance(r, 2) {
		copies = 2
	}
	for range copies {
		delay := far + between(r, 50*time.Microsecond, slow)
		if chance(r, loss) || !n.passes(h.id, to) || !n.fits(h.id, to, len(message)) || !h.alive() {
			continue
		}
		time.AfterFunc(delay, func() {
			if n.passes(h.id, to) {
				arrive(n.host(to))
			}
		})
	}
}

// Handle implements node.RPC.
func (h *host) Handle(kind byte, answer func(ctx context.Context, from string, request []byte) ([]byte, error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.handlers[kind] = answer
}

// callTimeout is when a caller sees a broken connection.
const callTimeout = 3 * time.Second

// Call implements node.RPC. A request runs at most once, possibly after the caller has timed
// out.
func (h *host) Call(ctx context.Context, to string, kind byte, request []byte) ([]byte, error) {
	type reply struct {
		payload []byte
		err     error
	}
	replies := make(chan reply, 1)
	settle := func(r reply) {
		select {
		case replies <- r:
		default: // it came twice, or after the connection broke
		}
	}
	var executed atomic.Bool
	h.send(to, string(kind)+string(request), func(at *host) { //nolint:contextcheck // the handler does not learn when ctx ends
		if executed.Swap(true) {
			return
		}
		if at == nil {
			settle(reply{err: fmt.Errorf("%w: call %s: %w", node.ErrUnsent, to, syscall.ECONNREFUSED)})
			return
		}
		payload, err := at.answer(h.id, kind, request)
		at.send(h.id, string(kind)+string(payload), func(back *host) {
			if back == h {
				settle(reply{payload, err})
			}
		})
	})
	broken := time.NewTimer(callTimeout)
	defer broken.Stop()
	select {
	case r := <-replies:
		return r.payload, r.err
	case <-broken.C:
		return nil, fmt.Errorf("call %s: %w", to, syscall.ECONNRESET)
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-h.life.Done():
		return nil, net.ErrClosed
	}
}

// answer runs a handler. The caller's cancellation does not reach it.
func (h *host) answer(from string, kind byte, request []byte) ([]byte, error) {
	h.mu.Lock()
	answer := h.handlers[kind]
	h.mu.Unlock()
	if answer == nil {
		return nil, fmt.Errorf("%w: no handler", node.ErrUnsent)
	}
	ctx, cancel := context.WithTimeout(h.life, callTimeout)
	defer cancel()
	return answer(ctx, from, request)
}
