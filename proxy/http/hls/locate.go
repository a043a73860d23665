package hls

import (
	"context"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"srsx/lb"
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

	maxSearches   = 4  // at a time
	maxProbes     = 32 // at a time, in one search
	probeTimeout  = 2 * time.Second
	searchTimeout = 5 * time.Second
	searchAgain   = 2 * time.Second // after a search that has found nothing
	maxLocations  = 1 << 13
)

// locator remembers where files are, and rations the searches. It is safe for concurrent use.
type locator struct {
	locations *lru.Cache[fileKey, location]
	searches  *semaphore.Weighted
	all       *rate.Limiter
	byClient  *lru.Cache[netip.Addr, *rate.Limiter]
}

// fileKey is a digest of a stream, a host and a path, which a client can make long.
type fileKey [16]byte

type location struct {
	origin   lb.OriginID // empty: none is known
	searched time.Time
}

func newLocator() *locator {
	l := &locator{searches: semaphore.NewWeighted(maxSearches), all: rate.NewLimiter(missedRequests, missedBurst)}
	l.locations, _ = lru.New[fileKey, location](maxLocations) // these fail only without a size
	l.byClient, _ = lru.New[netip.Addr, *rate.Limiter](maxLocations)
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

	server *Server
	via    *session
	out    *http1.OriginRequest
	client netip.Addr
	key    fileKey
}

// fetchAnywhere is [Server.fetch] that looks further if neither a hint nor a publisher says where the file is.
func (s *Server) fetchAnywhere(ctx context.Context, via *session, h hint, out *http1.OriginRequest, client netip.Addr,
) (*http1.Response, lb.Origin, error) {
	if h.fresh || !s.mayBeElsewhere(via, out) {
		return s.fetch(ctx, via, h, out)
	}
	file := out.URL.Path
	f := search{locator: s.fileLocator, server: s, via: via, out: out, client: client}
	if kindOf(file) == playlistFile {
		f.locator = s.playlistLocator // waiting viewers must not use up the ration of recordings
	} else if !mayBeRecording(file) {
		file = seriesOf(file).scope()
	}
	f.key = digest(via.key.stream.String(), out.Host, file)

	response, origin, err := f.fetchFirst(ctx, h)
	if err != nil || response.Status != http.StatusNotFound {
		return response, origin, err
	}
	other, found := f.find(ctx, origin.ID)
	if !found {
		return response, origin, nil
	}
	response.Close()
	return s.fetch(ctx, via, hintTo(other), out)
}

// mayBeElsewhere reports whether another origin than that of a session may have a file.
func (s *Server) mayBeElsewhere(via *session, out *http1.OriginRequest) bool {
	isPublished := via.published.Load() || s.isPublished(via.key.stream)
	if (isPublished && !mayBeRecording(out.URL.Path)) || hasHint(out.URL.RawQuery) {
		return false
	}
	_, isOrigin := s.config.Finder.Origin(via.Origin().ID) // else it is a peer of the cluster, which searches itself
	return isOrigin
}

func hintTo(o lb.Origin) hint { return hint{origin: fingerprintOf(o), fresh: true, located: true} }

// fetchFirst asks the origin that most likely has the file.
func (f *search) fetchFirst(ctx context.Context, h hint) (*http1.Response, lb.Origin, error) {
	at, _ := f.locations.Get(f.key)
	if at.origin == "" && mayBeRecording(f.out.URL.Path) {
		at.origin = f.lastPublishedAt()
	}
	o, known := f.server.config.Finder.Origin(at.origin)
	if known && o.State != lb.Down {
		h = hintTo(o.Origin)
	} else {
		o, _ = f.server.config.Finder.Origin(f.via.Origin().ID)
	}
	if f.isLive() && o.State == lb.Draining { // the stream leaves it, and an old playlist stays behind
		if next, found := f.find(ctx, o.ID); found {
			h = hintTo(next)
		}
	}
	return f.server.fetch(ctx, f.via, h, f.out)
}

func (f *search) isLive() bool { return kindOf(f.out.URL.Path) == playlistFile }

// lastPublishedAt returns the last origin of the stream that this peer remembers, or "".
func (f *search) lastPublishedAt() lb.OriginID {
	if placement, _, _ := f.server.config.Finder.Lookup(f.via.key.stream); placement.Publishing {
		return placement.Origin
	}
	for _, e := range slices.Backward(f.server.config.Finder.History(f.via.key.stream)) {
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
		o, known := f.server.config.Finder.Origin(at.origin)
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
	finder := f.server.config.Finder
	left := f.via.left.Load()
	for _, o := range finder.Origins() {
		wasLeft := o.State != lb.Up || (left != nil && left.id == o.ID)
		isStale := f.isLive() && wasLeft
		if o.ID != asked && o.State != lb.Down && !isStale && len(o.Endpoints.HTTP) > 0 {
			origins = append(origins, o.Origin)
		}
	}
	if len(origins) == 0 {
		return nil
	}
	plan, err := finder.Explain(ctx, lb.Want{Stream: f.via.key.stream, Protocol: lb.HTTP})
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
			if ctx.Err() == nil && f.server.probe(ctx, o, f.out, *f.out.URL) {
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
func (s *Server) probe(ctx context.Context, o lb.Origin, like *http1.OriginRequest, file url.URL) bool {
	header := like.Header.Clone()
	for name := range header {
		if strings.HasPrefix(name, "If-") {
			delete(header, name)
		}
	}
	header.Set("Range", "bytes=0-0")
	out := &http1.OriginRequest{Request: http.Request{URL: &file, Host: like.Host, Header: header}, Timeout: probeTimeout, Origin: o.ID}
	response, err := s.config.Client.Do(ctx, nil, o.Endpoints.HTTP[0], out)
	if err != nil {
		return false
	}
	defer response.Close()
	mayBeLive := kindOf(file.Path) == liveFile || kindOf(file.Path) == liveOrSegmentFile
	isEndless := mayBeLive && response.Length < 0
	return !isEndless && (response.Status == http.StatusOK || response.Status == http.StatusPartialContent)
}
