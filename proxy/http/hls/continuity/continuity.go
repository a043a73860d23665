// Package continuity keeps a live HLS playlist going when its stream changes origins.
//
// Each origin numbers its segments from its own start, and a player stops when the media
// sequence goes back or the playlist is missing (RFC 8216 sections 6.2.2 and 6.3.4). So a
// [Tracker] serves the last playlist until the next origin has one (standin.go), and then
// renumbers that one behind a discontinuity. A stream that never moved passes unchanged.
//
// The numbers are in a record for each show, which all peers share (record.go). The first peer that needs new ones
// proposes them (decide.go): from what viewers have seen (first.go), from the other renditions (ladder.go), or from
// the recorded moves (unseen.go). Each viewer's playlist is derived from them (derive.go, earlier.go).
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
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/media/m3u8"
	"srsx/proxy/origin/fingerprint"
)

// Config configures a [Tracker].
type Config struct {
	// Hold is how long the last playlist replaces a missing one; at least three target durations.
	Hold time.Duration
	// IsUp reports whether an origin is up, so that its segments may stay listed; required.
	IsUp  func(fingerprint.Full) bool
	Store Store        // default: no segment outlives its origin
	Group *group.Group // default: this peer is alone
	// Records has the [Tables]; default: no number outlives the peers that know it.
	Records lb.Store
}

// Store has segments that may stay listed without their origin.
type Store interface {
	// Has reports whether a URI in a playlist of some run leads to a stored file.
	Has(in Request, origin fingerprint.Full, run int, uri string) bool
}

// Request is a viewer's request for a playlist.
type Request struct {
	Stream   lb.Stream
	Master   lb.Stream // whose master playlist has led here, or else Stream
	Playlist string    // its name, the same at all peers
	// Audience is the same for requests that may get each other's playlist: an origin writes
	// tokens into it. Other peers see it, so it holds no secret.
	Audience    string
	Context     string    // the viewer's hls_ctx, if the origin is SRS
	Host        string    // as sent to the origin
	Path, Query string    // as requested, without the hls_ctx
	Sent        time.Time // when the origin was asked, or a little earlier
	// Client and UserAgent tell the viewers of an audience apart; see audience.go. A pull has neither.
	Client     netip.Addr
	UserAgent  string
	Show       show.ID
	HasEncoder bool // Stream has its own, and so moves alone; false if an origin makes it

	// Only Missing and Expects read these.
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
	deciding   sync.Mutex  // held while new numbers are proposed
	isPersonal atomic.Bool // see audience.go

	mu sync.Mutex // guards the rest
	numbering
	began, seen time.Time     // of the run, and of its last playlist
	asked       time.Time     // when the peers last answered
	edge        time.Time     // when the newest segment ended; zero: unknown
	leftRuns    int           // number of the last run that Leave was called for, plus one
	leaving     chan struct{} // closed when the departure ends; nil: there is none
	arrival     Arrival       // of the next run
	stopover    formerRun     // see [Departure.NoteStopover]; may be zero
	views       map[string]*view
	label       Label
	parsed      weak.Pointer[view] // the last version, with only its window and its text
	used        time.Time          // guarded by Tracker.mu: the last request

	stream       lb.Stream
	pace, target time.Duration // of the last response
	recorded     recorded
	written      time.Time // when completeRecord last wrote

	// See unseen.go.
	watched   time.Time // until then, viewers of living peers have reloaded it without a break
	missed    time.Time // since then, no origin has continued it
	isEarly   bool      // the last response had only old segments
	firstLook int       // where the first of those has ended; 0: there was none

	// See earlier.go.
	lostRuns                           int // the origins of the runs before this one have lost their files
	checked, silentSince, recallFailed time.Time
}

// view is the last playlist of one audience.
type view struct {
	*window

	server         lb.OriginID      // that has sent it, if this peer has asked
	text           string           // as the origin wrote it, but for the hls_ctx; empty: it came from another peer
	seen, advanced time.Time        // when it last arrived, and last had a new segment
	isReady        bool             // the result of settle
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

// Response is an origin's media playlist.
type Response struct {
	Server lb.OriginID
	Origin fingerprint.Full
	Text   []byte
}

// Continue returns the viewer's version of a playlist, or nil if that is the origin's. isEarly means that there is none
// yet, because the origin lists only segments from before the move. read may be nil.
func (t *Tracker) Continue(ctx context.Context, r Request, response Response, read Reader) (sections []link.Section, isEarly bool) {
	p := t.find(r.Playlist)
	fresh := t.newView(r, response.Origin, response.Text)
	if fresh.window == nil {
		if p != nil && hasNoSegmentYet(fresh.text) {
			r.Listed = time.Now()
			return t.Missing(ctx, r, response.Origin), false
		}
		return nil, false
	}
	if p == nil && !fresh.ended() {
		p = t.add(r.Playlist)
	}
	if p == nil {
		return nil, false
	}

	p.noteTokens(r, fresh)
	last := p.awaitDeparture(ctx, r)
	if last != nil {
		return last.render(r.Context), false
	}

	fresh.server = response.Server
	fresh.Context = r.Context != ""
	fresh.isReady = t.settle(ctx, p, &r, fresh, read)

	w, isEarly := t.advance(ctx, p, &r, fresh, t.recall(p, &r, fresh, read))
	if w == nil {
		return nil, isEarly
	}

	return w.render(r.Context), false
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

// advance stores a playlist and returns the window to serve; nil: the origin's own, or none yet. recalled may be nil.
func (t *Tracker) advance(ctx context.Context, p *playlist, r *Request, fresh *view, recalled *view) (w *window, isEarly bool) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if r.Show.Precedes(p.Show) { // a late response
		return nil, false
	}

	p.isEarly = !fresh.isReady || p.hasChanged(r, fresh)
	if p.isEarly {
		if fresh.isReady && p.isOf(*r) {
			w = p.viewOf(*r).stored()
		}
		if w != nil && p.isWatched(w) {
			p.watched = time.Now()
		}

		return w, !fresh.ended()
	}

	t.enterShow(p, r.Show)
	p.noteResponse(r, fresh)
	t.completeRecord(ctx, p, r)

	if recalled == nil || recalled.next() != p.Start { // the next run may have begun meanwhile
		recalled = p.earlierView(r, fresh.window)
	}

	v := t.follow(p, r, recalled, fresh)
	t.store(p, p.audienceOf(*r), v)
	if !p.isRewritten() {
		return nil, false
	}

	if common := p.views[everyone]; (common == nil || v.next() > common.next()) && v.isForEveryone() {
		t.store(p, everyone, new(*v))
	}

	return v.window, false
}

// noteResponse gives our numbers to a response of the present run. p.mu is held.
func (p *playlist) noteResponse(r *Request, fresh *view) {
	now := time.Now()

	p.stream = r.Stream
	p.target = fresh.targets(1)
	if r.Master != r.Stream {
		p.pace = fresh.pace()
	}

	p.numbering = p.at(fresh)
	p.seen = now
	p.watched = now
	p.missed = time.Time{}
	p.firstLook = 0
	p.noteEdge(fresh.window, now)

	fresh.window = p.apply(fresh.window)
	fresh.seen = now
	fresh.advanced = now

	p.noteListed(fresh.window)
	p.Forecast = p.Forecast.checked(fresh.window, p.Next, now)
}

// follow returns the version that comes after before, which may be nil. p.mu is held.
func (t *Tracker) follow(p *playlist, r *Request, before, fresh *view) *view {
	if before == nil {
		return fresh
	}
	if fresh.next() < before.next() { // responses arrived out of order
		return before
	}

	if fresh.next() == before.next() {
		fresh.advanced = before.advanced
	}

	fresh.window = p.join(before.window, fresh.window, func(s segment) place { return t.placeOf(p, *r, before, s) })

	return fresh
}

func (v *view) stored() *window {
	if v == nil {
		return nil
	}
	return v.window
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

	status := Status{Offset: p.Offset, IsRenumbered: p.isRewritten(), IsKnown: p.Next == 0 || isWritten, Label: p.label}
	status.IsAwaited = !isWritten && v != nil && p.isOf(r) && !p.Relayed && t.holds(v)
	if time.Since(p.watched) <= 3*p.target {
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
