package edge

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

// Stream is what a pull fetches and its viewers share.
type Stream interface {
	// Fetch brings the stream from where session leads, until ctx ends or upstream does:
	// io.EOF means that upstream has said that the stream is over, any other error that
	// upstream is lost. It may be called again then.
	Fetch(ctx context.Context, session proxy.Session, ask Ask, progress Progress) error
	// Close tells the viewers that nothing more comes. It may be called twice.
	Close()
}

// buffered is a [Stream] that keeps so many bytes for viewers who come late.
type buffered interface{ Buffered() int64 }

// Progress is what a [Stream] tells of a session. Both are to be called once, by the
// goroutine that fetches.
type Progress struct {
	Granted func() // upstream lets us have the stream
	Flows   func() // media comes
}

// Ask is what a viewer asks for.
type Ask struct {
	Stream lb.Stream
	Client netip.AddrPort
	Query  string // parameters, which may hold a token
	Hops   string // the hop mark with which it came
	// Authorization is that header, where the request has come by HTTP.
	Authorization string
}

// PullConfig is what [Pulls] need.
type PullConfig struct {
	Opener   proxy.Opener // finds upstream; required
	Protocol lb.Protocol  // which upstream has to serve
	Query    string       // parameters with which streams are asked for, or [ViewersQuery]; default: none
	Kind     string       // of what is fetched, for the Board
	Board    *Board       // shows the pulls; default: none
}

// ViewersQuery has a stream asked for with the parameters of the viewer for whom it is
// fetched. Those who come later are not asked about upstream.
const ViewersQuery = "viewer"

// key is the part of a request that upstream bases a refusal on.
func (a Ask) key() Ask {
	a.Client = netip.AddrPort{}
	return a
}

// Pulls has all who want a stream share what one session brings: it is opened by the
// first of them, closed some seconds after the last, and replaced when upstream is lost.
// It is safe for concurrent use.
type Pulls[S Stream] struct {
	config PullConfig
	create func(Ask) (S, error)
	busy   sync.WaitGroup // pulls

	mu      sync.Mutex
	open    map[lb.Stream]*pull[S] // guarded by mu; those that viewers may join
	refused map[Ask]error          // guarded by mu; see cacheRefusal
	closed  bool                   // guarded by mu
	ending  bool                   // guarded by mu; nothing lingers
	counts  stats                  // guarded by mu
}

// NewPulls returns pulls of streams that create makes. [Pulls.Run] must run beside it.
func NewPulls[S Stream](config PullConfig, create func(Ask) (S, error)) *Pulls[S] {
	p := &Pulls[S]{config: config, create: create, open: make(map[lb.Stream]*pull[S]), refused: make(map[Ask]error)}
	if config.Board != nil {
		config.Board.add(p)
	}
	return p
}

func (p *Pulls[S]) stats() stats {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.counts
	s.kind = p.config.Kind
	for stream, one := range p.open {
		info := PullInfo{Stream: stream, Kind: p.config.Kind, Started: one.started, Viewers: one.viewers, Joined: one.joined}
		if keeps, ok := any(one.stream).(buffered); ok {
			info.Buffer = keeps.Buffered()
		}
		s.open = append(s.open, info)
	}
	return s
}

// drain implements lister.
func (p *Pulls[S]) drain() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ending = true
	for _, one := range p.open {
		if one.viewers == 0 {
			one.abandon()
		}
	}
}

// isEnding reports whether the peer takes no new sessions, those of its own pulls among them.
func (p *Pulls[S]) isEnding() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ending
}

// Run returns when ctx has ended and all pulls have.
func (p *Pulls[S]) Run(ctx context.Context) error {
	<-ctx.Done()
	p.mu.Lock()
	p.closed = true
	for _, one := range p.open {
		one.cancel(proxy.ErrShutdown)
	}
	p.mu.Unlock()
	p.busy.Wait()
	return nil
}

// Join joins a viewer to the pull of its stream, which starts if there is none, and
// returns once upstream has granted it. enter is called before that, so that the end of
// the stream cannot be missed; leave undoes it if nothing comes of it. Errors are those
// of the pull: [proxy.RefusalOf] tells them, upstream's own among them.
func (p *Pulls[S]) Join(ctx context.Context, ask Ask, enter func(S) (leave func(), err error)) (*Share[S], error) {
	const tries = 3
	if p.config.Query != ViewersQuery {
		ask.Query = p.config.Query
	}
	for try := 1; ; try++ {
		s, err := p.join(ctx, ask, enter)
		if err != nil {
			return nil, err
		}
		select {
		case <-s.pull.answered:
			err = s.pull.refusal
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
		if err == nil {
			return s, nil
		}
		s.Leave()
		// What was refused may be who asked first, not the stream.
		if ctx.Err() != nil || try == tries || s.pull.ask.key() == ask.key() {
			return nil, err
		}
	}
}

func (p *Pulls[S]) join(ctx context.Context, ask Ask, enter func(S) (leave func(), err error)) (*Share[S], error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, proxy.ErrShutdown
	}
	one := p.open[ask.Stream]
	if one == nil {
		if err := p.refused[ask.key()]; err != nil {
			p.counts.refused++
			return nil, err
		}
		stream, err := p.create(ask)
		if err != nil {
			return nil, err
		}
		one = p.start(ctx, ask, stream)
	}
	leave, err := enter(one.stream)
	if err != nil {
		return nil, err
	}
	one.enter()
	p.counts.joined++
	return &Share[S]{pull: one, leave: sync.OnceFunc(func() {
		leave()
		one.leave()
	})}, nil
}

// cacheRefusal keeps repeated requests for a missing stream away from upstream for a second.
func (p *Pulls[S]) cacheRefusal(ask Ask, err error) {
	const maxRefusals = 10_000
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.refused) < maxRefusals {
		p.refused[ask.key()] = err
		time.AfterFunc(time.Second, func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			delete(p.refused, ask.key())
		})
	}
}

// Share is a viewer's part in a pull.
type Share[S Stream] struct {
	pull  *pull[S]
	leave func()
}

// Stream returns what is shared.
func (s *Share[S]) Stream() S { return s.pull.stream }

// Reason returns why the stream ended, once its viewers have been told that it did.
func (s *Share[S]) Reason() error { return s.pull.reason }

// Leave gives the part up.
func (s *Share[S]) Leave() { s.leave() }
