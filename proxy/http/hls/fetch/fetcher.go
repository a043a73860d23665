// Package fetch is step 3 of an HLS request: it gets a file from the origin that has it, for one viewer of a proxy or
// for all viewers of an edge. Each playlist takes the steps of poll.go, and each other file those of request.go.
//
// A file without a publisher is searched for (locate.go). Kinds of origins name their playlists differently, so
// new viewers are redirected (layout.go), and connected ones get a substitute (substitute.go). Earlier shows are
// cut from a playlist (leftovers.go). In a planned move, a handoff joins the segments of both origins (handoff.go).
package fetch

import (
	"bufio"
	"context"
	"crypto/sha256"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"srsx/lb"
	"srsx/proxy/channel/channelview"
	"srsx/proxy/http/hls/continuity"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/http/hls/store"
	"srsx/proxy/lru"
	"srsx/proxy/origin/advice"
	"srsx/proxy/transport/cors"
	"srsx/proxy/transport/http1"
)

// Config configures a [Fetcher]. Client is required.
type Config struct {
	Client  *http1.Client
	Adviser *advice.Adviser
	// AwaitKind waits until a new origin has been asked for its kind.
	AwaitKind func(context.Context, lb.Origin)
	// IsStarting reports whether a stream has just been started for its viewers.
	IsStarting func(lb.Stream) bool
	// Visit returns the visit of a channel on demand at an origin that keeps old segments; see leftovers.go.
	Visit func(lb.Stream, lb.Origin) channelview.Visit
}

// Fetcher sends requests to origins. It is safe for concurrent use.
type Fetcher struct {
	Config

	Streams   *route.Streams
	Playlists *continuity.Tracker
	Store     *store.Store

	playlistLocator, fileLocator *locator

	secrets     lru.Cache[Key, string]       // see originsession.go
	leftovers   lru.Cache[Key, boundary]     // by playlist, origin and show or visit
	manifests   lru.Cache[Key, manifests]    // by stream and origin
	substitutes lru.Cache[Key, playlistLink] // see substituteKey
	challenges  *cors.Cache[Key, bool]       // by playlist; see challenge.go

	buffers       sync.Pool           // of *bufio.Reader
	longMemory    *semaphore.Weighted // see maxLongMemory
	handoffMemory *semaphore.Weighted // see maxHandoffMemory

	ctx    context.Context //nolint:containedctx // handoffs outlive requests and sessions
	cancel context.CancelFunc
}

// New returns a fetcher. Call Close at the end.
func New(config Config, streams *route.Streams, playlists *continuity.Tracker, files *store.Store) *Fetcher {
	if config.Visit == nil {
		config.Visit = func(lb.Stream, lb.Origin) channelview.Visit { return channelview.Visit{} }
	}

	f := &Fetcher{
		Config: config, Streams: streams, Playlists: playlists, Store: files, playlistLocator: newLocator(), fileLocator: newLocator(),
		secrets: lru.New[Key, string](maxOriginSessions), substitutes: lru.New[Key, playlistLink](maxOriginSessions),
		leftovers: lru.New[Key, boundary](maxLeftovers), manifests: lru.New[Key, manifests](maxLeftovers),
		challenges:    cors.NewCache[Key, bool](cors.Config{Size: maxChallenges, TTL: challengeTTL, Retry: challengeTTL}),
		longMemory:    semaphore.NewWeighted(maxLongMemory),
		handoffMemory: semaphore.NewWeighted(min(maxHandoffMemory, debug.SetMemoryLimit(-1)/4)),
	}
	f.buffers.New = func() any { return bufio.NewReaderSize(nil, link.MaxLine) }
	f.ctx, f.cancel = context.WithCancel(context.Background())

	return f
}

// Close stops the running handoffs.
func (f *Fetcher) Close() { f.cancel() }

// Key is a digest of a stream, a host and a path, which a client can make long.
type Key [16]byte

// Digest returns the key of some texts.
func Digest(texts ...string) Key {
	joined := make([]byte, 0, 256) // on the stack
	for i, text := range texts {
		if i > 0 {
			joined = append(joined, link.Separator...)
		}
		joined = append(joined, text...)
	}

	sum := sha256.Sum256(joined)
	return Key(sum[:])
}

const (
	// pollInterval is the pause between two looks at a playlist that is about to appear or change.
	pollInterval = 200 * time.Millisecond

	// The wait for a show's first segment lasts three target durations, within these bounds. An edge asks twice, and
	// waits 20 s each time.
	minFirstSegmentWait = 15 * time.Second
	maxFirstSegmentWait = 39 * time.Second
	// arrivalTimeout is how long an encoder waits for the origin's playlist; see [Fetcher.PlaylistEnd].
	arrivalTimeout = time.Second / 2
	// firstSegmentInterval is the pause between two looks for it. All viewers of a proxy may be waiting.
	firstSegmentInterval = time.Second / 2

	// probeTimeout bounds a request whose answer a viewer can do without.
	probeTimeout = 2 * time.Second
	// firstPlaylistTimeout bounds the wait for an origin that has not written a playlist yet. MediaMTX holds
	// such a request until its first segment is complete, which may take longer than a player waits.
	firstPlaylistTimeout = probeTimeout
	// searchTimeout allows for the wait behind another search, and for the search's own probes.
	searchTimeout = probeTimeout * 5 / 2
	// searchAgain is the pause after a search that has found nothing.
	searchAgain = probeTimeout

	// originDelay is how long an origin may take to show a segment that it has.
	originDelay = time.Second
	// startup is how long an origin may probe a new stream before it cuts segments.
	startup = 5 * time.Second
	// minHandoff is the least wait for the next origin's first segment; see patience.
	minHandoff = 4 * startup
)
