package fetch

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/link/filename"
	"srsx/proxy/http/hls/link/hint"
	"srsx/proxy/http/hls/link/params"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/lru"
	"srsx/proxy/panics"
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
	clientBurst     = 5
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
	byClient  lru.Cache[netip.Addr, *rate.Limiter]
}

type location struct {
	origin   lb.OriginID // empty: none is known
	searched time.Time
}

func newLocator() *locator {
	l := &locator{searches: semaphore.NewWeighted(maxSearches), all: rate.NewLimiter(missedRequests, missedBurst)}
	l.locations = lru.New[Key, location](maxLocations)
	l.byClient = lru.New[netip.Addr, *rate.Limiter](maxLocations)
	return l
}

func (l *locator) mayMiss(client netip.Addr) bool {
	own, known := l.byClient.Get(client)
	return l.all.Tokens() >= 1 && (!known || own.Tokens() >= 1)
}

// chargeMiss may leave a debt, so that a search of many origins delays the next one for longer.
func (l *locator) chargeMiss(client netip.Addr, requests int) {
	own := rate.NewLimiter(missesPerClient, clientBurst)
	if earlier, known, _ := l.byClient.PeekOrAdd(client, own); known {
		own = earlier
	}
	own.Reserve()
	l.all.ReserveN(time.Now(), min(requests, missedBurst))
}

// search is a request for a file that may be at any origin.
type search struct {
	*locator

	fetcher *Fetcher
	via     *session.Session
	out     *http1.OriginRequest
	client  netip.Addr
	key     Key
}

// Fetch sends a request to the origin of a hint or a session. It searches the other origins if neither a hint
// nor a publisher says where the file is. The caller must close the response.
func (f *Fetcher) Fetch(ctx context.Context, via *session.Session, h hint.Hint, out *http1.OriginRequest, client netip.Addr,
) (*http1.Response, lb.Origin, error) {
	if h.Fresh || !f.mayBeElsewhere(via, out) {
		return f.fetch(ctx, via, h, out)
	}
	file := out.URL.Path
	wanted := search{locator: f.fileLocator, fetcher: f, via: via, out: out, client: client}
	if filename.KindOf(file) == filename.Playlist {
		wanted.locator = f.playlistLocator // waiting viewers must not use up the ration of recordings
	} else if !filename.MayBeRecording(file) {
		file = filename.SeriesOf(file).Scope()
	}
	wanted.key = Digest(via.Stream().String(), out.Host, file)

	response, origin, err := wanted.fetchFirst(ctx, h)
	if err != nil || response.Status != http.StatusNotFound {
		return response, origin, err
	}
	other, found := wanted.find(ctx, origin.ID)
	if !found {
		return response, origin, nil
	}
	response.Close()
	return f.fetch(ctx, via, hintTo(other), out)
}

// mayBeElsewhere reports whether another origin than that of a session may have a file.
func (f *Fetcher) mayBeElsewhere(via *session.Session, out *http1.OriginRequest) bool {
	isPublished := via.WasPublished() || f.Streams.IsPublished(via.Stream())
	if (isPublished && !filename.MayBeRecording(out.URL.Path)) || params.HasHint(out.URL.RawQuery) {
		return false
	}
	_, isOrigin := f.Streams.Finder.Origin(via.Origin().ID) // else it is a peer of the cluster, which searches itself
	return isOrigin
}

func hintTo(o lb.Origin) hint.Hint {
	return hint.Hint{Origin: route.FingerprintOf(o), Fresh: true, Located: true}
}

// fetchFirst asks the origin that most likely has the file.
func (f *search) fetchFirst(ctx context.Context, h hint.Hint) (*http1.Response, lb.Origin, error) {
	at, _ := f.locations.Get(f.key)
	if at.origin == "" && filename.MayBeRecording(f.out.URL.Path) {
		at.origin = f.lastPublishedAt()
	}

	if namesake, isPublished := f.originOfNamesake(); isPublished { // other origins keep the playlist after a move
		return f.fetcher.fetch(ctx, f.via, hintTo(namesake), f.out)
	}

	o, known := f.fetcher.Streams.Finder.Origin(at.origin)
	if known && o.State != lb.Down {
		h = hintTo(o.Origin)
	} else {
		o, _ = f.fetcher.Streams.Finder.Origin(f.via.Origin().ID)
	}
	if f.isLive() && o.State == lb.Draining { // the stream leaves it, and an old playlist stays behind
		if next, found := f.find(ctx, o.ID); found {
			h = hintTo(next)
		}
	}
	return f.fetcher.fetch(ctx, f.via, h, f.out)
}

func (f *search) isLive() bool { return filename.KindOf(f.out.URL.Path) == filename.Playlist }

// originOfNamesake returns the origin of a published stream that may have this playlist in a folder of another name.
func (f *search) originOfNamesake() (lb.Origin, bool) {
	if !f.isLive() {
		return lb.Origin{}, false
	}

	streams := f.fetcher.Streams
	for _, other := range streams.InOtherApps(f.via.Stream()) {
		placement, origin, _ := streams.Finder.Lookup(other)
		if placement.Publishing && origin.State != lb.Down {
			return origin, true
		}
	}

	return lb.Origin{}, false
}

// lastPublishedAt returns the last origin of the stream that this peer remembers, or "".
func (f *search) lastPublishedAt() lb.OriginID {
	if placement, _, _ := f.fetcher.Streams.Finder.Lookup(f.via.Stream()); placement.Publishing {
		return placement.Origin
	}
	for _, e := range slices.Backward(f.fetcher.Streams.Finder.History(f.via.Stream())) {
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

	if !f.mayMiss(f.client) {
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
		o, known := f.fetcher.Streams.Finder.Origin(at.origin)
		return o.Origin, known
	}

	hasMissed := isRecent && (at.origin == "" || f.isLive())
	if hasMissed || !f.mayMiss(f.client) {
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
		f.chargeMiss(f.client, len(candidates))
	}

	at.searched = time.Now()
	f.locations.Add(f.key, at)
	return origin, found
}

// candidates returns the origins to ask. Another pool may have another customer's file of that name.
func (f *search) candidates(ctx context.Context, asked lb.OriginID) (origins []lb.Origin) {
	finder := f.fetcher.Streams.Finder
	left := f.via.FormerOrigin()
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

	plan, err := finder.Explain(ctx, lb.Want{Stream: f.via.Stream(), Protocol: lb.HTTP})
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(origins, func(o lb.Origin) bool { return plan.Pool != "" && !slices.Contains(o.Labels, plan.Pool) })
}

// probeAll returns the first origin that says it has the file.
func (f *search) probeAll(ctx context.Context, origins []lb.Origin) (lb.Origin, bool) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	var first atomic.Pointer[lb.Origin]
	var probes errgroup.Group
	probes.SetLimit(maxProbes)
	for _, o := range origins {
		probes.Go(func() error {
			defer panics.Recover(nil)
			if ctx.Err() == nil && f.fetcher.probe(ctx, o, f.out, *f.out.URL) {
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
	header := like.Header.Without(func(name string) bool { return strings.HasPrefix(name, "If-") })
	header.Set("Range", "bytes=0-0")
	out := &http1.OriginRequest{URL: &file, Host: like.Host, Header: header, Timeout: probeTimeout, Origin: o.ID}
	response, err := f.Client.Do(ctx, nil, o.Endpoints.HTTP[0], out)
	if err != nil {
		return false
	}
	defer response.Close()

	mayBeLive := filename.KindOf(file.Path) == filename.Live || filename.KindOf(file.Path) == filename.LiveOrSegment
	isEndless := mayBeLive && response.Length < 0
	return !isEndless && (response.Status == http.StatusOK || response.Status == http.StatusPartialContent)
}
