// Package continuity keeps a live HLS playlist going when its stream changes origins.
//
// Each origin numbers its segments from its own start, and a player stops when the media
// sequence goes back or the playlist is missing (RFC 8216 sections 6.2.2 and 6.3.4). So a
// [Tracker] remembers the last playlist, serves it until the next origin has one, and then
// renumbers that one behind a discontinuity. A stream that never moved passes unchanged.
package continuity

import (
	"bytes"
	"cmp"
	"context"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/session/show"
)

// Config configures a [Tracker].
type Config struct {
	// Hold is how long the last playlist replaces a missing one; at least three target durations.
	Hold time.Duration
	// IsUp reports whether an origin is up, so that its segments may stay listed; required.
	IsUp  func(fingerprint.Full) bool
	Store Store        // default: no segment outlives its origin
	Group *group.Group // default: this peer is alone
}

// Store has segments that may stay listed without their origin.
type Store interface {
	// Has reports whether a URI in a playlist of some run leads to a stored file.
	Has(in Request, origin fingerprint.Full, run int, uri string) bool
}

// Request is a viewer's request for a playlist.
type Request struct {
	Stream   lb.Stream
	Playlist string // its name, the same at all peers
	// Audience is the same for requests that may get each other's playlist: an origin writes
	// tokens into it. Other peers see it, so it holds no secret.
	Audience    string
	Context     string    // the viewer's hls_ctx, if the origin is SRS
	Host        string    // as sent to the origin
	Path, Query string    // as requested, without the hls_ctx
	Sent        time.Time // when the origin was asked, or a little earlier
	// Client and UserAgent tell the viewers of an audience apart; see audience.go. A pull has neither.
	Client    netip.Addr
	UserAgent string
	Show      show.ID

	// Only Missing reads these.
	Published bool             // the stream has a publisher, or waits for a lost one
	Asked     fingerprint.Full // the origin that has failed the request; zero: the stream has none
	Listed    time.Time        // when an origin last gave this very viewer the playlist; zero: never
}

// Tracker follows the live playlists that are played. It is safe for concurrent use.
type Tracker struct {
	config    Config
	questions *rate.Limiter
	limit     int64        // bytes
	used      atomic.Int64 // bytes

	mu        sync.Mutex           // taken before that of a playlist
	playlists map[string]*playlist // guarded by mu
	swept     time.Time            // guarded by mu
}

type playlist struct {
	asking     sync.Mutex  // held while other peers are asked, so that one request asks for all
	isPersonal atomic.Bool // see audience.go

	mu sync.Mutex // guards the rest
	numbering
	began, seen time.Time     // of the run, and of its last playlist
	asked       time.Time     // when the peers last answered
	edge        time.Time     // when the newest segment ended; zero: unknown
	leftRuns    int           // number of the last run that Leave was called for, plus one
	leaving     chan struct{} // closed when the departure ends; nil: there is none
	arrival     Arrival       // of the next run
	views       map[string]*view
	label       Label
	parsed      weak.Pointer[view] // the last version, with only its window and its text
	used        time.Time          // guarded by Tracker.mu: the last request
}

// view is the last playlist of one audience.
type view struct {
	*window

	text           string           // as the origin wrote it, but for the hls_ctx; empty: it came from another peer
	seen, advanced time.Time        // when it last arrived, and last had a new segment
	failed         bool             // an origin has failed since
	failedAt       fingerprint.Full // the last that did
	dropped        bool             // its own origin has had no playlist since, while the stream was published
	wasDown        bool             // its own origin has been down since
}

// New returns an empty tracker.
func New(config Config) *Tracker {
	config.Group = cmp.Or(config.Group, group.New("", ""))
	t := &Tracker{config: config, limit: memoryLimit(), questions: rate.NewLimiter(questionRate, questionBurst), playlists: make(map[string]*playlist)}
	callPlaylist.Handle(config.Group, t.answer)

	return t
}

// Continue records an origin's playlist and returns the viewer's version, or nil if that is the
// same.
func (t *Tracker) Continue(ctx context.Context, r Request, server lb.OriginID, origin fingerprint.Full, text []byte) []link.Section {
	p := t.find(r.Playlist)
	fresh := t.newView(r, origin, text)
	if fresh.window == nil {
		if p != nil && hasNoSegmentYet(fresh.text) {
			r.Listed = time.Now()
			return t.Missing(ctx, r, origin)
		}
		return nil
	}
	if p == nil && !fresh.ended() {
		p = t.add(r.Playlist)
	}
	if p == nil {
		return nil
	}

	p.noteTokens(r, fresh)
	last := p.awaitDeparture(ctx, r)
	if last != nil {
		return last.render(r.Context)
	}
	fresh.Context = r.Context != ""
	t.consult(ctx, p, r, func() bool {
		v := p.viewOf(r)
		isStale := time.Since(p.seen) > fresh.targets(3)
		isOfFormerRun := v != nil && v.next() < p.Start
		return isStale || isOfFormerRun || !p.isOf(r) || p.hasMoved(fresh) || p.hasRestarted(r, fresh)
	})
	w := t.advance(p, r, server, fresh)
	if w != nil {
		return w.render(r.Context)
	}
	return nil
}

// newView returns a view of an origin's playlist, whose window may be nil. Viewers that get the same version share
// its text and its segments.
func (t *Tracker) newView(r Request, origin fingerprint.Full, text []byte) *view {
	if r.Context != "" { // withContext puts it back
		text = bytes.ReplaceAll(text, []byte("hls_ctx="+url.QueryEscape(r.Context)), []byte("hls_ctx=0"))
	}

	p := t.lock(&r)
	common := p.parsed.Value()
	p.mu.Unlock()

	if common == nil || common.text != string(text) || common.last().Origin != origin {
		common = &view{text: string(text)}
		common.window = parse(common.text, origin)
		if common.window == nil {
			return common
		}

		p.mu.Lock()
		p.parsed = weak.Make(common)
		p.mu.Unlock()
	}

	return &view{text: common.text, window: new(*common.window)}
}

func hasNoSegmentYet(text string) bool {
	m := m3u8.Parse(text)
	return m.Target > 0 && m.Next.Segment == m.First+m.Skipped
}

// advance stores a playlist and returns the window to serve; nil: the origin's own.
func (t *Tracker) advance(p *playlist, r Request, server lb.OriginID, fresh *view) *window {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	origin := fresh.last().Origin
	if r.Show.Precedes(p.Show) { // a late response
		return nil
	}

	isNewShow := !p.isOf(r) && p.Next > 0
	t.enterShow(p, r.Show)

	before := p.viewOf(r)
	if isNewShow || p.hasMoved(fresh) || p.hasRestarted(r, fresh) {
		if !isNewShow && (p.isLate(r, origin) || p.leaving != nil) {
			return before.stored()
		}
		first := p.firstOfRun(fresh.window, before.stored(), server)
		if isNewShow {
			first = p.firstOfShow(fresh.window)
		}
		if first >= fresh.next() {
			return before.stored()
		}
		p.restart(origin, first, before.stored())
		if p.arrival.Origin == origin && p.arrival.Sequence == first {
			p.FirstDuration = p.arrival.Duration
		}
		p.arrival = Arrival{}
		p.began = now
		p.edge = now
	}
	p.Origin = origin
	p.Server = server
	p.Relayed = fresh.isRelayed()
	p.seen = now
	p.noteEdge(fresh.window, now)
	p.renumber(fresh.window)
	fresh.seen = now
	fresh.advanced = now
	switch {
	case before == nil:
	case fresh.next() < before.next(): // responses arrived out of order
		fresh = before
	default:
		if fresh.next() == before.next() {
			fresh.advanced = before.advanced
		}
		p.join(before.window, fresh.window, func(s segment) bool { return t.isAvailable(p, r, before, s) })
	}
	t.store(p, p.audienceOf(r), fresh)
	if p.Run == 0 {
		return nil
	}
	return fresh.window
}

// isAvailable reports whether the viewers of v can still fetch a segment of a former run. p.mu is held.
func (t *Tracker) isAvailable(p *playlist, r Request, v *view, s segment) bool {
	if !t.isRecent(v) {
		return false
	}

	isOverwritten := s.Origin == p.Origin // that origin has started again
	wasHandedOff := p.leftRuns == p.Run && len(p.Former) > 0 && p.Former[0].Origin == s.Origin
	if !isOverwritten && (wasHandedOff || t.config.IsUp(s.Origin)) {
		return true
	}

	return t.config.Store != nil && t.config.Store.Has(r, s.Origin, s.Run, s.URI)
}

func (v *view) stored() *window {
	if v == nil {
		return nil
	}
	return v.window
}

func (w *window) targets(n int) time.Duration { return time.Duration(n*w.Target) * time.Second }

func (p *playlist) hasMoved(fresh *view) bool {
	isBetweenPeers := p.Relayed && fresh.isRelayed()
	return p.Next > 0 && fresh.last().Origin != p.Origin && !isBetweenPeers
}

// isLate reports whether the former origin answers a request from the time of the move. A peer
// may hear of a move a moment after the others.
func (p *playlist) isLate(r Request, origin fingerprint.Full) bool {
	const lag = 250 * time.Millisecond
	return len(p.Former) > 0 && origin == p.Former[0].Origin && r.Sent.Before(p.began.Add(lag))
}

// hasRestarted reports whether the origin's numbers went back. A late response or a lagging cache
// does not count.
func (p *playlist) hasRestarted(r Request, fresh *view) bool {
	next := fresh.next() + p.Offset
	before := p.viewOf(r)
	if next <= p.Start {
		return true
	}
	if before == nil || r.Sent.Before(before.advanced) {
		return false
	}
	if p.hasForgottenRun(before.window, fresh.window) && fresh.indexOf(before.last()) >= 0 {
		return true
	}
	if next >= before.next() {
		// MediaMTX starts again at 0 under new names, and may have reached the old number by now.
		last := before.last()
		return fresh.first() == 0 && last.Run == p.Run && fresh.renames(last.Sequence-p.Offset, last.name())
	}
	const maxLag = 2 // segments
	lags := before.next()-next <= maxLag && time.Since(before.advanced) < before.targets(3)
	isFromZero := fresh.first() == 0 && !p.Relayed
	return !lags || isFromZero
}

// Missing returns the last playlist in place of one that an origin does not have yet; origin is zero if none
// is reachable. It returns nil if the stream has ended: it was on that origin all along, and is not published.
func (t *Tracker) Missing(ctx context.Context, r Request, origin fingerprint.Full) []link.Section {
	r.Asked = cmp.Or(origin, r.Asked)

	p := t.find(r.Playlist)
	if p == nil && !t.config.Group.IsSingle() {
		p = t.add(r.Playlist)
	}
	if p == nil {
		return nil
	}
	t.consult(ctx, p, r, func() bool {
		v := p.viewOf(r)
		if v == nil { // names that do not exist must not use up the questions
			return time.Since(p.asked) > time.Second && t.questions.Tokens() > questionBurst/2
		}
		hasFailedBefore := v.failed && v.failedAt == origin
		return v.last().Origin != origin && !hasFailedBefore
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	v := p.viewOf(r)
	switch {
	case v == nil || !p.isOf(r) || !t.mayStandIn(v, r):
		return nil
	case v.failed || v.last().Origin != origin:
		v.failed = true
		v.failedAt = origin
	case r.Published:
		v.dropped = true
	default:
		return nil
	}
	if !t.holds(v) {
		return nil
	}
	if v.Context && r.Context == "" {
		// SRS answers a new viewer with a master that leads to a context.
		uri := r.Path + "?" + link.JoinQuery(r.Query, link.ContextParam+"="+link.NewContext())
		text := "#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,AVERAGE-BANDWIDTH=1\n" + uri + "\n"
		return []link.Section{{Text: []byte(text), Origin: origin}}
	}
	if last := v.last(); last.Run == 0 && v.skipped == 0 && v.text != "" {
		return []link.Section{{Text: withContext([]byte(v.text), r.Context), Origin: last.Origin}}
	}
	return v.render(r.Context)
}

// mayStandIn reports whether a viewer may get a last playlist, which others of its audience have got too. The
// answer of a living origin may be a refusal. So it stands, unless that origin has just accepted this very viewer.
// p.mu is held.
func (t *Tracker) mayStandIn(v *view, r Request) bool {
	writer := v.last().Origin
	v.wasDown = v.wasDown || !t.config.IsUp(writer)

	isAway := v.wasDown || r.Asked != writer
	isPull := !r.Client.IsValid()

	return isAway || isPull || v.seen.Sub(r.Listed) < v.targets(3)
}

// holds reports whether a playlist may still stand in for a missing one.
func (t *Tracker) holds(v *view) bool {
	return !v.ended() && t.isRecent(v)
}

// isRecent reports whether a playlist may still have viewers. The segments of an older one are not live.
func (t *Tracker) isRecent(v *view) bool {
	return time.Since(v.seen) <= max(t.config.Hold, v.targets(3))
}

// Status is the state of a viewer's playlist at one origin.
type Status struct {
	Offset       int              // our sequence numbers minus the origin's
	IsRenumbered bool             // the stream has moved
	IsKnown      bool             // the origin has written the present run, and the viewer's playlist since its last failure
	IsAwaited    bool             // the viewer's last playlist stands in for one that the origin has yet to write
	Writer       fingerprint.Full // of the present run; zero: that has no viewers
	Label        Label            // the last of SetLabel, at any origin
}

// Status takes a playlist that is not tracked for known.
func (t *Tracker) Status(r Request, origin fingerprint.Full) Status {
	p := t.lock(&r)
	defer p.mu.Unlock()

	v := p.viewOf(r)
	isInterrupted := v != nil && (v.failed || v.dropped)
	isWritten := (p.Origin == origin || p.Relayed) && !isInterrupted

	status := Status{Offset: p.Offset, IsRenumbered: p.Run > 0, IsKnown: p.Next == 0 || isWritten, Label: p.label}
	status.IsAwaited = !isWritten && v != nil && p.isOf(r) && !p.Relayed && t.holds(v)
	if time.Since(p.seen) <= t.config.Hold {
		status.Writer = p.Origin
	}

	return status
}

// Lists reports whether a viewer's last playlist names a file that an origin has written in the viewer's show.
func (t *Tracker) Lists(r Request, origin fingerprint.Full, name string) bool {
	p := t.lock(&r)
	defer p.mu.Unlock()

	v := p.viewOf(r)
	if v == nil || r.Show != p.Show {
		return false
	}

	return slices.ContainsFunc(v.Segments, func(s segment) bool { return s.Origin == origin && s.names(name, v.Trailer) })
}
