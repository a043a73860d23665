package locate

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/hashicorp/golang-lru/v2/simplelru"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

const callLoad = group.Call[group.Nothing, lb.EdgeReport](group.EdgeLoad)

// maxBookings is how many viewers of one address reserve room in a second. Anyone may ask, and a loop of questions
// must not make the edges look full.
const maxBookings = 50

// Upstream is the cluster, as an edge outside it reaches it. Calls may overlap, and their contexts have deadlines.
type Upstream interface {
	// Report calls [Locator.HandIn] at a peer, and returns the edge's drain.
	Report(ctx context.Context, report lb.EdgeReport) (lb.EdgeDrain, error)
	// Locate calls [Locator.Locate] at a peer.
	Locate(ctx context.Context, question lb.EdgeQuestion) ([]lb.EdgeSite, error)
}

// Config configures a [Locator]. Its functions must be safe for concurrent use.
type Config struct {
	Group     *group.Group
	Regions   func() *Regions
	IsGuarded func(lb.Stream) bool
	Drains    Drains
	// Published returns the bytes a second of this peer's encoders, by the short names of their streams. Optional.
	Published func() map[string]int64

	// Measure returns this peer's report, without Made and Stopping. It is nil unless the peer is an edge.
	Measure func() lb.EdgeReport
	// IsPublic means that the report has a host.
	IsPublic bool
	// Upstream is nil unless this is an edge with a token.
	Upstream Upstream
}

// Locator is one peer's part in finding edges. It is safe for concurrent use.
type Locator struct {
	config    Config
	hasNews   chan struct{}
	isRunning atomic.Bool
	stops     atomic.Int32                       // calls of Leave that are not undone
	toldStops atomic.Int32                       // those of them that have told the other peers
	drain     atomic.Pointer[lb.EdgeDrain]       // as upstream has ordered it
	moved     simplelru.LRUCache[uint64, string] // the base URL of a viewer's new edge, by the hash of [Return.ID]

	mu         sync.Mutex // guards the fields below
	board      Board
	unsent     map[string]lb.EdgeReport // by name
	asked      map[netip.Prefix]int     // questions in this second, by IPv4 address or IPv6 /64
	lastChoice time.Time
	lastMade   int64                   // of its own last report
	bystanders map[string]time.Time    // edges in the group that have not chosen lately, and when they said so
	observed   map[string]observations // by peer
}

// New returns a locator that hears other peers. The caller must call Run.
func New(c Config) *Locator {
	l := &Locator{
		config: c, hasNews: make(chan struct{}, 1),
		unsent: make(map[string]lb.EdgeReport), bystanders: make(map[string]time.Time), asked: make(map[netip.Prefix]int),
		observed: make(map[string]observations),
	}
	l.drain.Store(&lb.EdgeDrain{})
	l.moved, _ = lru.New[uint64, string](maxMoved) // fails only without a size

	callNews.Serve(c.Group, l.hear)
	callLoad.Handle(c.Group, func(context.Context, group.Nothing) (lb.EdgeReport, error) {
		if c.Measure == nil {
			return lb.EdgeReport{}, group.ErrNotMine
		}

		return l.ownReport(), nil
	})

	return l
}

// Locate returns up to three edges for a viewer, the best first. An outside edge asks its upstream, and knows
// only itself while that is away.
func (l *Locator) Locate(ctx context.Context, question lb.EdgeQuestion) []lb.EdgeSite {
	return l.choose(ctx, question, "")
}

func (l *Locator) choose(ctx context.Context, question lb.EdgeQuestion, avoided string) []lb.EdgeSite {
	if l.config.Upstream != nil {
		asking, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()

		sites, err := l.config.Upstream.Locate(asking, question)
		if err == nil {
			return sites
		}
	}

	viewer := l.viewerOf(question)
	viewer.Avoids = avoided

	l.mu.Lock()
	defer l.mu.Unlock()

	if l.isBystander() {
		jobs.Signal(l.hasNews)
	}
	l.lastChoice = time.Now()

	addr := question.Client.Unmap()
	client, _ := addr.Prefix(min(addr.BitLen(), 64)) // within its length
	l.asked[client]++
	viewer.Uncounted = l.asked[client] > maxBookings

	return l.board.Choose(viewer, l.lastChoice)
}

// Explain says how this peer ranks the edges for a viewer.
func (l *Locator) Explain(ctx context.Context, question lb.EdgeQuestion) lb.EdgeChoice {
	unlisted := l.unlisted(ctx)
	viewer := l.viewerOf(question)

	l.mu.Lock()
	defer l.mu.Unlock()

	return l.board.with(unlisted, time.Now()).Explain(viewer, time.Now())
}

// Loads describes all edges, by name.
func (l *Locator) Loads(ctx context.Context) []lb.EdgeLoad {
	unlisted := l.unlisted(ctx)

	l.mu.Lock()
	defer l.mu.Unlock()

	loads := l.board.with(unlisted, time.Now()).Loads(time.Now())
	for i, load := range loads {
		base := l.unreachedAt(load.Name)
		if base != "" && load.State == lb.EdgeUp {
			loads[i].State = lb.EdgeUnreached
			loads[i].Problem = "the viewers that are sent to " + base + " do not arrive"
		}
	}

	return loads
}

// unlisted asks for the reports of the members without a public host, which send none by themselves.
func (l *Locator) unlisted(ctx context.Context) (reports []lb.EdgeReport) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	replies, _ := callLoad.Collect(ctx, l.config.Group.All(), group.Nothing{})
	for _, reply := range replies {
		if reply.Answer.Host == "" {
			reports = append(reports, reply.Answer)
		}
	}

	return reports
}

func (l *Locator) viewerOf(question lb.EdgeQuestion) Viewer {
	stream, err := lb.ParseStream(question.Stream)
	viewer := Viewer{EdgeQuestion: question, Region: l.config.Regions().Of(question.Client), Guarded: err != nil || l.config.IsGuarded(stream)}
	peers := l.config.Group.Size()

	l.mu.Lock()
	defer l.mu.Unlock()

	viewer.Choosers = max(peers-len(l.bystanders), 1)
	viewer.Rate = l.publishedRate(question.Stream)

	return viewer
}
