package edge

import (
	"cmp"
	"context"
	"net/netip"
	"strings"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/kind"
)

// Stream is the protocol-specific part of a pull.
type Stream interface {
	// Fetch receives the stream from the session's origin. io.EOF means that the stream has ended.
	// Any other error means that upstream is lost, and Fetch may be called again.
	Fetch(ctx context.Context, session proxy.Session, req Request, progress Progress) error
	// Close ends the stream for its viewers. It may be called twice.
	Close()
}

// cachingStream is a [Stream] that caches media for late viewers.
type cachingStream interface{ Buffered() int64 }

// Progress holds callbacks that [Stream.Fetch] calls once each, in this order, before it returns.
type Progress struct {
	Accepted   func() // upstream accepted the request
	FirstMedia func() // the first media arrived
}

// Request is a viewer's request for a stream. A [Source] gets the fields about the viewer only as attempts.go says.
type Request struct {
	Stream   lb.Stream // the key of its placement
	Upstream lb.Stream // what a source asks for: may name a vhost that only the origin knows; default Stream
	Variant  string    // anything else that changes upstream's answer, such as a codec
	Hops     string    // hop mark, for loop detection

	// About the viewer.
	Client        netip.AddrPort
	Page          string // URL of the page that embeds the player
	Query         string // parameters, which may hold a token
	Authorization string // HTTP header

	payer     netip.AddrPort // the viewer whose limits apply if the stream is new here
	serial    uint64         // of the pull, from 1
	surplus   bool           // the pull caches nothing, and does not linger; see maxVariants
	isOwn     bool           // the pull is for this viewer alone
	isPatient bool           // the viewer waits for a late refusal too, because its own token may still open the stream
	show      string         // that the viewer is admitted to; upstream may refuse a pull only because the next has not begun
}

// pullKey is equal for the viewers that may share a pull.
type pullKey struct {
	stream, upstream     lb.Stream
	variant              string
	query, authorization string
	retired              uint64 // the serial of a pull that takes no new viewer, or 0
}

func (a Request) pullKey() pullKey {
	key := pullKey{stream: a.Stream, upstream: a.Upstream, variant: a.Variant, query: a.Query, authorization: a.Authorization}
	if a.isOwn {
		key.retired = a.serial
	}

	return key
}

// written returns the stream with the name that the viewer wrote: an origin may keep an extension.
func (a Request) written() lb.Stream {
	named := identify.WithApp(a.Upstream)
	if named.Name == a.Stream.Name {
		return a.Stream
	}
	return lb.Stream{VHost: a.Stream.VHost, App: named.App, Name: named.Name}
}

// maxVariants bounds the pulls of one stream that linger and cache a group of pictures. Clients
// choose host names freely, so each further pull must cost no more than a relayed player.
const maxVariants = 16

// PullConfig configures [Pulls].
type PullConfig struct {
	Opener   proxy.Opener // finds upstream; required
	Protocol lb.Protocol  // that upstream must serve
	Query    string       // sent upstream in place of any viewer's; default: none
	Kind     string       // label in lists and metrics
	Monitor  *Monitor     // optional
	// Fleet tells in which of a player's parameters upstream may read a login; see attempts.go.
	// Optional.
	Fleet func() kind.Fleet

	movable bool // see [proxy.Request]
	isSolo  bool // it serves a [Solo]
}

// ViewersQuery means the same as no configured query: upstream gets a viewer's own, if it asks for that.
const ViewersQuery = "viewer"

// key is the part of a request that upstream bases a refusal on.
func (a Request) key() Request {
	a.Client = netip.AddrPortFrom(a.Client.Addr(), 0)
	a.payer = netip.AddrPort{}
	a.serial = 0
	a.surplus = false
	a.isPatient = false
	return a
}

// Pulls shares one upstream session among all viewers of a stream. The first viewer opens it, and
// it closes some seconds after the last. It is safe for concurrent use.
type Pulls[S Stream] struct {
	config  PullConfig
	create  func(Request) (S, error)
	running sync.WaitGroup

	mu       sync.Mutex
	open     map[pullKey]*pull[S] // guarded by mu
	variants map[lb.Stream]int    // guarded by mu; open pulls that viewers share
	refused  map[Request]*refusal // guarded by mu; see refusals.go
	closed   bool                 // guarded by mu
	draining bool                 // guarded by mu
	serial   uint64               // guarded by mu; of the last pull
	counts   stats                // guarded by mu
}

// NewPulls returns an empty set of pulls. The caller must run [Pulls.Run].
func NewPulls[S Stream](config PullConfig, create func(Request) (S, error)) *Pulls[S] {
	if config.Query == ViewersQuery {
		config.Query = ""
	}

	p := &Pulls[S]{
		config: config, create: create,
		open: make(map[pullKey]*pull[S]), variants: make(map[lb.Stream]int), refused: make(map[Request]*refusal),
	}
	if config.Monitor != nil {
		config.Monitor.add(p)
	}
	return p
}

func (p *Pulls[S]) stats() stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.counts
	s.kind = p.config.Kind
	for key, entry := range p.open {
		info := PullInfo{Stream: key.stream, Kind: p.config.Kind, Started: entry.started, Viewers: entry.viewers, Joined: entry.joined}
		if cache, ok := any(entry.stream).(cachingStream); ok {
			info.Buffer = cache.Buffered()
		}
		s.open = append(s.open, info)
	}
	return s
}

func (p *Pulls[S]) drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.draining = true
	for _, entry := range p.open {
		if entry.viewers == 0 {
			entry.abandon()
		}
	}
}

func (p *Pulls[S]) isDraining() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.draining
}

// Run waits for ctx to end, then stops all pulls.
func (p *Pulls[S]) Run(ctx context.Context) error {
	<-ctx.Done()
	p.mu.Lock()
	p.closed = true
	for _, entry := range p.open {
		entry.cancel(proxy.ErrShutdown)
	}
	p.mu.Unlock()
	p.running.Wait()
	return nil
}

// Join adds a viewer to a stream's pull, opening it if needed, and waits until upstream has
// accepted. enter runs before the wait, so that the viewer cannot miss the end of the stream. Its
// leave runs when the viewer leaves or Join fails. [proxy.RefusalOf] translates the errors.
func (p *Pulls[S]) Join(ctx context.Context, permit *proxy.Permit, req Request, enter func(S) (leave func(), err error)) (*Subscription[S], error) {
	const maxPage = 1024

	permit.RequireViewer(req.Stream)

	req.Upstream = cmp.Or(req.Upstream, req.Stream)
	req.Page, _, _ = strings.Cut(req.Page[:min(len(req.Page), maxPage)], "?") // parameters may hold tokens
	req.show = permit.Show()
	req.payer = req.Client

	var err error

	attempts := p.attemptsOf(req)
	for i, attempt := range attempts {
		var s *Subscription[S]

		attempt.isPatient = !attempt.isOwn && attempt.Query != req.Query && p.config.Query == ""

		s, err = p.joinAs(ctx, attempt, enter)
		if err == nil {
			p.forgetQuickRefusals(attempts[:i])
			return s, nil
		}
		if ctx.Err() != nil || !isDenial(err) {
			break
		}
	}

	return nil, err
}

// joinAs is Join for the request that goes upstream.
func (p *Pulls[S]) joinAs(ctx context.Context, req Request, enter func(S) (leave func(), err error)) (*Subscription[S], error) {
	const tries = 3

	for try := 1; ; try++ {
		s, err := p.join(ctx, req, enter)
		if err != nil {
			return nil, err
		}

		err = s.pull.awaitAnswer(ctx)
		if err == nil && req.isPatient {
			err = s.pull.awaitLateRefusal(ctx)
		}
		if err == nil {
			return s, nil
		}

		s.Leave()

		// Retry if upstream may only have refused another viewer's show or route.
		if ctx.Err() != nil || try == tries || s.pull.req.key() == req.key() {
			return nil, err
		}
	}
}

func (p *Pulls[S]) join(ctx context.Context, req Request, enter func(S) (leave func(), err error)) (*Subscription[S], error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, proxy.ErrShutdown
	}

	var entry *pull[S]
	if !req.isOwn {
		entry = p.open[req.pullKey()]
	}
	if entry != nil && entry.mayHaveOtherShow(req.show) {
		entry.retire()
		entry = nil
	}

	if entry == nil {
		if last := p.refused[req.key()]; last != nil {
			p.counts.refused++
			return nil, last.err
		}

		p.serial++
		req.serial = p.serial
		req.surplus = req.isOwn || p.variants[req.Stream] >= maxVariants
		stream, err := p.create(req)
		if err != nil {
			return nil, err
		}
		entry = p.start(ctx, req, stream)
	}

	leave, err := enter(entry.stream)
	if err != nil {
		return nil, err
	}

	entry.admittedTo = req.show
	entry.addViewer()
	p.counts.joined++
	return &Subscription[S]{pull: entry, leave: sync.OnceFunc(func() {
		leave()
		entry.removeViewer()
	})}, nil
}

// Subscription is one viewer's reference to a pull.
type Subscription[S Stream] struct {
	pull  *pull[S]
	leave func()
}

// Stream returns the shared stream.
func (s *Subscription[S]) Stream() S { return s.pull.stream }

// Reason returns why the stream ended. It is valid after [Stream.Close].
func (s *Subscription[S]) Reason() error { return s.pull.reason }

// Leave releases the reference. It may be called twice.
func (s *Subscription[S]) Leave() { s.leave() }
