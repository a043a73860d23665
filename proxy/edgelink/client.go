package edgelink

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/semaphore"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/edgelink/duplex"
	"srsx/proxy/lru"
	"srsx/proxy/session/sessions"
)

// Config configures a [Client]. All fields are required.
type Config struct {
	Identity

	Token     string
	Upstreams func() []lb.OriginStatus
	Suspect   func(upstream lb.OriginID, cause error) // has it probed; see [Client.Refusal]
	// Dial connects to an endpoint of an upstream, with TLS if it asks for that.
	Dial      func(ctx context.Context, endpoint string) (net.Conn, error)
	Sessions  func() *sessions.Table
	Lagging   func() []lb.Stream // have viewers that are behind
	Guarded   func() []lb.Stream // have viewers that need permission
	SetVHosts func(names []string)
	OnLocked  func(streams map[lb.Stream]bool) // ends their viewers that have no key; it may ask upstream
	Group     *group.Group                     // of the edge alone; it answers the questions about sessions
	Metrics   prometheus.Registerer
	Log       *slog.Logger
}

// Client is the edge's end of the link. It is safe for concurrent use, and needs [Client.Run].
type Client struct {
	config     Config
	status     atomic.Pointer[status]
	known      atomic.Pointer[knownTerms]
	inDoubt    atomic.Pointer[map[lb.Stream]bool] // nil before the first answer
	isReplaced atomic.Bool
	asking     *semaphore.Weighted
	departures departures
	refusals   sync.Map // of error, by lb.OriginID

	joining     sync.Mutex // makes one client the first of its crowd
	shared      lru.Cache[digest, *sharedVerdict]
	playlists   lru.Cache[digest, dated[proxy.Grant]]
	protections lru.Cache[lb.Stream, dated[protection]]
	revoked     lru.Cache[revocable, struct{}]

	lastLost lb.OriginID // only for the job that connects
}

type digest = [sha256.Size]byte

type dated[T any] struct {
	value T
	at    time.Time
}

// knownTerms are upstream's last terms, which stay in force while it is away.
type knownTerms struct {
	terms

	at           time.Time
	isOfUpstream bool // else the strictest terms, before the first link
}

// status is the state of the link. It is immutable.
type status struct {
	conn    *duplex.Conn // nil: err says why
	err     error
	changed chan struct{} // closed when another status replaces it
}

// NewClient returns a client that admits no clients until it has a link.
func NewClient(config Config) *Client {
	c := &Client{config: config, asking: semaphore.NewWeighted(maxAsking)}
	c.departures.wake = make(chan struct{}, 1)
	c.status.Store(&status{err: errors.New("no link to upstream yet"), changed: make(chan struct{})})
	c.known.Store(&knownTerms{terms{Now: time.Now(), GuardsPlay: true, GuardsPublish: true}, time.Now(), false})

	c.shared = lru.New[digest, *sharedVerdict](maxAsking)
	c.playlists = lru.New[digest, dated[proxy.Grant]](maxRemembered)
	c.protections = lru.New[lb.Stream, dated[protection]](maxRemembered)
	c.revoked = lru.New[revocable, struct{}](maxRemembered)

	linked := prometheus.GaugeOpts{Name: "srsx_upstream_linked", Help: "1 while an edge with a token has its link to upstream."}
	promauto.With(config.Metrics).NewGaugeFunc(linked, func() float64 {
		if c.Err() != nil {
			return 0
		}

		return 1
	})

	return c
}

// Run keeps a link until ctx ends, and then a moment longer to report the viewers that end with the process.
func (c *Client) Run(ctx context.Context) error {
	ongoing := context.WithoutCancel(ctx)
	backoff := jobs.Backoff{Min: 250 * time.Millisecond, Max: 2 * time.Second, Jitter: 0.5}
	stop := jobs.Start(ongoing,
		jobs.Job{Name: "edgelink.connect", AtStart: true, Next: func() time.Duration { return 50 * time.Millisecond }, Backoff: backoff, Do: c.connect},
		jobs.Job{Name: "edgelink.departures", Wake: c.departures.wake, Pause: 20 * time.Millisecond, Backoff: backoff, Do: c.sendDepartures},
		jobs.Job{Name: "edgelink.lags", Every: lagsInterval, Do: c.sendLags},
	)
	defer stop()

	<-ctx.Done()
	c.awaitDepartures(ongoing)

	return nil
}

// Err returns why the edge has no link, or nil.
func (c *Client) Err() error { return c.status.Load().err }

// Ready is Err for a load balancer, and ignores a failover. With startsReady, the first link counts as one.
func (c *Client) Ready(startsReady bool) error {
	known := c.known.Load()
	err := c.Err()

	isFailingOver := time.Since(known.at) < syncTimeout+failoverWait && !errors.Is(err, errWrongToken)
	wasReady := known.isOfUpstream || startsReady
	if isFailingOver && wasReady {
		return nil
	}

	return err
}

// NoteReplaced tells upstream that a successor speaks for this edge after a hot restart.
func (c *Client) NoteReplaced() { c.isReplaced.Store(true) }

func (c *Client) setStatus(conn *duplex.Conn, err error) {
	close(c.status.Swap(&status{conn, err, make(chan struct{})}).changed)
}

// send is the [group.Sender] to upstream. If the link fails, it repeats the message on the next one.
func (c *Client) send(ctx context.Context, message []byte) ([]byte, error) {
	for {
		now := c.status.Load()
		if now.conn != nil {
			answer, err := now.conn.Ask(ctx, message)
			if !errors.Is(err, duplex.ErrClosed) {
				return answer, err
			}
		}

		err := c.awaitChange(ctx, now)
		if err != nil {
			return nil, err
		}
	}
}

// awaitChange waits for the next status, unless upstream has been away for longer than a failover takes.
func (c *Client) awaitChange(ctx context.Context, from *status) error {
	if errors.Is(from.err, errWrongToken) {
		return from.err
	}

	ctx, cancel := context.WithDeadline(ctx, c.known.Load().at.Add(syncTimeout+failoverWait))
	defer cancel()

	select {
	case <-from.changed:
		return nil
	case <-ctx.Done():
		return cmp.Or(from.err, duplex.ErrClosed)
	}
}

// ask asks a question about a client, within the bound on open questions. The error wraps [proxy.ErrNoDecision].
func ask[Q, A any](ctx context.Context, c *Client, call group.Call[Q, A], question Q) (answer A, err error) {
	err = c.asking.Acquire(ctx, 1)
	if err != nil {
		return answer, fmt.Errorf("%w: too many clients wait for upstream", proxy.ErrNoDecision)
	}
	defer c.asking.Release(1)

	answer, err = call.AskVia(ctx, c.send, question)
	if err != nil {
		return answer, fmt.Errorf("%w: ask upstream: %v", proxy.ErrNoDecision, err) //nolint:errorlint // an EOF is no normal end here
	}

	return answer, nil
}
