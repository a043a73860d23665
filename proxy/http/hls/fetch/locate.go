package fetch

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/lru"
	"srsx/proxy/panics"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/http1"
)

// Some files have no publisher that leads to their origin: a recording, a master playlist that only
// some origins have, or a rendition that an origin makes unnoticed. If the first origin lacks such a
// file, the peer asks the others of the stream's pool, and remembers the answer.
//
// Any client can guess names, so searches that find nothing are rationed. Beyond the ration, a
// request reaches one origin.
const (
	missesPerClient = 1 // searches a second
	clientBurst     = 5 * time.Second
	missedRequests  = 100 // to origins, a second and for all clients
	missedBurst     = 500

	maxSearches  = 4  // at a time
	maxProbes    = 32 // at a time, in one search
	maxLocations = 1 << 13
)

// locator remembers where files are, and rations the searches. It is safe for concurrent use.
type locator struct {
	locations lru.Cache[Key, location]
	searches  *semaphore.Weighted
	all       *rate.Limiter
	byClient  *ratelimit.Buckets
}

type location struct {
	origin   lb.OriginID // empty: none is known
	searched time.Time
}

func newLocator() *locator {
	return &locator{
		locations: lru.New[Key, location](maxLocations), searches: semaphore.NewWeighted(maxSearches),
		all: rate.NewLimiter(missedRequests, missedBurst), byClient: ratelimit.NewBuckets(missesPerClient, clientBurst, maxLocations),
	}
}

func (l *locator) mayMiss(client netip.Addr) bool {
	return l.all.Tokens() >= 1 && l.byClient.Of(client).Tokens() >= 1
}

// chargeMiss may leave a debt, so that a search of many origins delays the next one for longer.
func (l *locator) chargeMiss(client netip.Addr, requests int) {
	l.byClient.Of(client).Reserve()
	l.all.ReserveN(time.Now(), min(requests, missedBurst))
}

// search is a request for a file that may be at any origin.
type search struct {
	*locator
	*Request

	key Key
}

// locate sends the request to the origin of its hint or its session. It searches the other origins if neither a hint
// nor a publisher says where the file is. The caller must close the response.
func (r *Request) locate(ctx context.Context) (*http1.Response, lb.Origin, error) {
	if r.Hint.Fresh || !r.mayBeElsewhere() {
		return r.ask(ctx, r.Hint)
	}

	file := r.out.URL.Path
	wanted := search{locator: r.Fetcher.fileLocator, Request: r}
	if wanted.isLive() {
		wanted.locator = r.Fetcher.playlistLocator // waiting viewers must not use up the ration of recordings
	} else if !link.MayBeRecording(file) {
		file = link.SeriesOf(file).Scope()
	}
	wanted.key = Digest(r.Via.Key.Stream.String(), r.out.Host, file)

	response, origin, err := wanted.fetchFirst(ctx, r.Hint)
	if err != nil || response.Status != http.StatusNotFound {
		return response, origin, err
	}
	other, found := wanted.find(ctx, origin.ID)
	if !found {
		return response, origin, nil
	}
	response.Close()
	return r.ask(ctx, hintTo(other))
}

// mayBeElsewhere reports whether another origin than that of the session may have the file.
func (r *Request) mayBeElsewhere() bool {
	streams := r.Fetcher.Streams
	isPublished := r.Via.Published.Load() || streams.IsPublished(r.Via.Key.Stream) || r.isStarting()
	if (isPublished && !link.MayBeRecording(r.out.URL.Path)) || link.HasHint(r.out.URL.RawQuery) {
		return false
	}
	_, isOrigin := streams.Finder.Origin(r.Via.Origin().ID) // else it is a peer of the cluster, which searches itself
	return isOrigin
}

func hintTo(o lb.Origin) link.Hint {
	return link.Hint{Origin: route.FingerprintOf(o), Fresh: true, Located: true}
}

// fetchFirst asks the origin that most likely has the file.
func (f *search) fetchFirst(ctx context.Context, h link.Hint) (*http1.Response, lb.Origin, error) {
	at, _ := f.locations.Get(f.key)
	if at.origin == "" && link.MayBeRecording(f.out.URL.Path) {
		at.origin = f.lastPublishedAt()
	}

	if namesake, isPublished := f.originOfNamesake(); isPublished { // other origins keep the playlist after a move
		return f.ask(ctx, hintTo(namesake))
	}

	o, known := f.Fetcher.Streams.Finder.Origin(at.origin)
	if known && o.State != lb.Down {
		h = hintTo(o.Origin)
	} else {
		o, _ = f.Fetcher.Streams.Finder.Origin(f.Via.Origin().ID)
	}
	if f.isLive() && o.State == lb.Draining { // the stream leaves it, and an old playlist stays behind
		if next, found := f.find(ctx, o.ID); found {
			h = hintTo(next)
		}
	}
	return f.ask(ctx, h)
}

func (f *search) isLive() bool { return link.KindOf(f.out.URL.Path) == link.Playlist }

// originOfNamesake returns the origin of a published stream that may have this playlist in a folder of another name.
func (f *search) originOfNamesake() (lb.Origin, bool) {
	if !f.isLive() {
		return lb.Origin{}, false
	}

	streams := f.Fetcher.Streams
	for _, other := range streams.InOtherApps(f.Via.Key.Stream) {
		placement, origin, _ := streams.Finder.Lookup(other)
		if placement.Publishing && origin.State != lb.Down {
			return origin, true
		}
	}

	return lb.Origin{}, false
}

// lastPublishedAt returns the last origin of the stream that this peer remembers, or "".
func (f *search) lastPublishedAt() lb.OriginID {
	if placement, _, _ := f.Fetcher.Streams.Finder.Lookup(f.Via.Key.Stream); placement.Publishing {
		return placement.Origin
	}
	for _, e := range slices.Backward(f.Fetcher.Streams.Finder.History(f.Via.Key.Stream)) {
		if e.Kind == lb.StreamUnpublish || e.Kind == lb.StreamPublished {
			return e.Origin
		}
	}
	return ""
}

// find returns an origin that has the file, other than the one that was asked.
func (f *search) find(ctx context.Context, asked lb.OriginID) (lb.Origin, bool) {
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()

	if !f.mayMiss(f.Client) {
		return lb.Origin{}, false
	}

	err := f.searches.Acquire(ctx, 1)
	if err != nil {
		return lb.Origin{}, false
	}
	defer f.searches.Release(1)

	at, _ := f.locations.Get(f.key) // another request may have searched meanwhile
	isRecent := time.Since(at.searched) < searchAgain
	if isRecent && at.origin != "" && at.origin != asked {
		o, known := f.Fetcher.Streams.Finder.Origin(at.origin)
		return o.Origin, known
	}

	hasMissed := isRecent && (at.origin == "" || f.isLive())
	if hasMissed || !f.mayMiss(f.Client) {
		return lb.Origin{}, false
	}

	candidates := f.candidates(ctx, asked)
	if len(candidates) == 0 {
		return lb.Origin{}, false
	}

	origin, found := f.probeAll(ctx, candidates)
	if found {
		at.origin = origin.ID
	} else {
		f.chargeMiss(f.Client, len(candidates))
	}

	at.searched = time.Now()
	f.locations.Add(f.key, at)
	return origin, found
}

// candidates returns the origins to ask. Another pool may have another customer's file of that name.
func (f *search) candidates(ctx context.Context, asked lb.OriginID) (origins []lb.Origin) {
	finder := f.Fetcher.Streams.Finder
	left := f.Via.Former.Load()
	for _, o := range finder.Origins() {
		wasLeft := o.State != lb.Up || (left != nil && left.ID == o.ID)
		isStale := f.isLive() && wasLeft
		if o.ID != asked && o.State != lb.Down && !isStale && len(o.Endpoints.HTTP) > 0 {
			origins = append(origins, o.Origin)
		}
	}

	if len(origins) == 0 {
		return nil
	}

	plan, err := finder.Explain(ctx, lb.Want{Stream: f.Via.Key.Stream, Protocol: lb.HTTP})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(origins, func(o lb.Origin) bool { return plan.Pool != "" && !slices.Contains(o.Labels, plan.Pool) })
}

// probeAll returns the first origin that says it has the file.
func (f *search) probeAll(ctx context.Context, origins []lb.Origin) (lb.Origin, bool) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	fetcher := f.Fetcher // so that the request stays off the heap
	out := f.out

	var first atomic.Pointer[lb.Origin]
	var probes errgroup.Group
	probes.SetLimit(maxProbes)
	for _, o := range origins {
		probes.Go(func() error {
			defer panics.Recover(nil)
			if ctx.Err() == nil && fetcher.probe(ctx, o, out, *out.URL) {
				first.CompareAndSwap(nil, &o)
				stop()
			}
			return nil
		})
	}

	_ = probes.Wait() // none fails
	if o := first.Load(); o != nil {
		return *o, true
	}
	return lb.Origin{}, false
}

// probe reports whether an origin has a file, with the header of another request. It uses GET,
// because MediaMTX knows no HEAD.
func (f *Fetcher) probe(ctx context.Context, o lb.Origin, like *http1.OriginRequest, file url.URL) bool {
	response, err := f.readerLike(like, o).Get(ctx, f.Client, file, probeTimeout, "bytes=0-0")
	if err != nil {
		return false
	}
	defer response.Close()

	mayBeLive := link.KindOf(file.Path) == link.Live || link.KindOf(file.Path) == link.LiveOrSegment
	isEndless := mayBeLive && response.Length < 0
	return !isEndless && (response.Status == http.StatusOK || response.Status == http.StatusPartialContent)
}
