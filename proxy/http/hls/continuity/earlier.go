package continuity

import (
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

// After a move, a playlist starts with segments of earlier runs. The record has only their numbers. Their
// lines come from a last playlist, or else from the old origin, which so checks the viewer and writes its token.

const (
	// KeptWindow is how much of a playlist the store keeps.
	KeptWindow = time.Minute
	// restartTime is how long the older segments of a drained origin stay listed while that does not answer.
	restartTime   = 5 * time.Minute
	checkInterval = 3 * time.Second
)

// Reader returns the playlist that an origin gives to a request's viewer, within its show. The text is empty after a
// failure. It must have a timeout.
type Reader func(server lb.OriginID) (origin fingerprint.Full, text string)

// readOld returns a live playlist of an origin that the stream has left, or nil.
func (t *Tracker) readOld(server lb.OriginID, read Reader) *view {
	if read == nil || !t.questions.Allow() {
		return nil
	}

	origin, text := read(server)

	w := parse(text, origin)
	if w == nil || w.ended() {
		return nil
	}

	return &view{window: w, server: server}
}

// earlierView returns the last playlist that a response continues, or nil. That of another audience serves if
// the origins write the same links for both. p.mu is held.
func (p *playlist) earlierView(r *Request, listed *window) *view {
	own := p.viewOf(*r)
	common := p.views[everyone]
	if common == nil || !listed.continues(common.window) {
		return own
	}

	if own == nil || (own.next() < common.next() && !common.renames(own.next()-1, own.last().name())) {
		return common
	}

	return own
}

// everyone is the audience of the last playlist with earlier runs and without tokens.
const everyone = "*"

// isForEveryone reports whether a playlist has earlier runs, whose links have no parameter but SRS's hls_ctx.
func (w *window) isForEveryone() bool {
	hasToken := func(s segment) bool {
		_, query, _ := strings.Cut(s.URI, "?")
		return (query != "" && !isOnlyContext(query)) || strings.Contains(s.Tags, "?") || strings.Contains(strings.Join(s.Inherited, ""), "?")
	}

	return w.Segments[0].Run != w.last().Run && !slices.ContainsFunc(w.Segments, hasToken)
}

// recall reads the earlier runs from their origins, if no peer has a last playlist for the viewer. It may return nil.
func (t *Tracker) recall(p *playlist, r *Request, fresh *view, read Reader) *view {
	p.mu.Lock()
	n := p.numbering
	isNeeded := t.lacksEarlierRuns(p, r, fresh)
	p.mu.Unlock()

	if !isNeeded {
		return nil
	}

	var old []*window
	for i := 0; n.isIntact(i) && n.Former[i].IsPlanned; i++ {
		v := t.readOld(n.Former[i].Server, read)
		if v == nil {
			break
		}

		old = append(old, v.window)
	}

	if w := n.earlierRuns(old); w != nil {
		return &view{window: w, seen: time.Now(), advanced: time.Now()}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.recallFailed = time.Now()

	return nil
}

// lacksEarlierRuns reports whether they belong before a response, and no last playlist has them. p.mu is held.
func (t *Tracker) lacksEarlierRuns(p *playlist, r *Request, fresh *view) bool {
	hasSlidOn := fresh.first()+p.Offset > p.Start
	if p.Run <= p.lostRuns || hasSlidOn || p.hasChanged(r, fresh) || time.Since(p.recallFailed) < checkInterval {
		return false
	}

	isUsable := func(v *view) bool { return v != nil && v.next() >= p.Start && t.isRecent(v) }

	return !isUsable(p.viewOf(*r)) && !isUsable(p.earlierView(r, p.apply(fresh.window)))
}

// earlierRuns returns the playlist as it was before the present run, or nil. old has the playlists of the former
// origins, newest first.
func (n *numbering) earlierRuns(old []*window) (joined *window) {
	start := n.Start
	discontinuity := n.FirstDiscontinuity

	for i, w := range old {
		f := n.Former[i]
		w.Segments = w.between(f.Start-f.Offset, f.Next)
		if len(w.Segments) == 0 || w.next()+f.Offset != start || w.renames(f.Next-1, f.Last) {
			break
		}

		run := numbering{Run: n.Run - 1 - i, Start: f.Start, Offset: f.Offset, Marks: f.Marks}
		w = run.apply(w)

		shift := discontinuity - 1 - w.last().Discontinuity
		for j := range w.Segments {
			w.Segments[j].Discontinuity += shift
			w.Segments[j].Origin = f.Origin
		}
		if w.Segments[0].Discontinuity < 0 {
			break
		}

		if joined != nil {
			w.Segments = slices.Concat(w.Segments, joined.Segments)
		}

		joined = w
		start = w.first()
		discontinuity = w.Segments[0].Discontinuity
	}

	return joined
}

// isIntact reports whether the former run with an index exists, and no later one has written over its files.
func (n *numbering) isIntact(index int) bool {
	if index < 0 || index >= len(n.Former) {
		return false
	}

	f := n.Former[index]
	overwrites := func(later formerRun) bool {
		return later.Server == f.Server && (n.Relayed || later.Start-later.Offset < f.Next)
	}

	return !overwrites(n.ending(nil, false)) && !slices.ContainsFunc(n.Former[:index], overwrites)
}

// hasFiles is also true if a later run has replaced only its playlist.
func (n *numbering) hasFiles(index int) bool {
	return n.isIntact(index) || (index >= 0 && index < len(n.Former) && n.Former[index].IsDated)
}

// place says where viewers can fetch a segment of a former run.
type place int

const (
	lost place = iota
	inStore
	atOrigin
)

// placeOf finds a segment of v. p.mu is held.
func (t *Tracker) placeOf(p *playlist, r Request, v *view, s segment) place {
	if !t.isRecent(v) {
		return lost
	}

	index := p.Run - 1 - s.Run
	if s.Run >= p.lostRuns && p.hasFiles(index) && (p.Former[index].IsPlanned || t.config.IsUp(s.Origin)) {
		return atOrigin
	}
	if t.isKept(r, s) {
		return inStore
	}

	return lost
}

// isKept reports whether a segment may stay listed without its origin. No player loads a gap.
func (t *Tracker) isKept(r Request, s segment) bool {
	return s.IsGap || (t.config.Store != nil && t.config.Store.Has(r, s.Origin, s.Run, s.URI))
}

// Keeper returns the origin that has written a former run of a stream under a fingerprint, of which only the start
// counts. It may have restarted since. isIntact is false once the stream has returned there, unless it writes other names.
func (t *Tracker) Keeper(stream lb.Stream, copies []lb.Copy, writer fingerprint.Full) (server lb.OriginID, isIntact bool) {
	if writer == (fingerprint.Full{}) {
		return "", false
	}

	row, _ := readRow[numbers](t.config.Records, numbersTable, stream)
	moves, _ := readRow[[]move](t.config.Records, movesTable, stream)

	var latest numbering
	for _, n := range row.Playlists {
		if n.Began.After(latest.Began) {
			latest = n
		}
	}

	index := slices.IndexFunc(latest.Former, func(f formerRun) bool { return f.Origin.Short() == writer.Short() })
	if index < 0 {
		return "", false
	}

	server = latest.Former[index].Server
	hasReturned := slices.ContainsFunc(moves, func(m move) bool { return m.To == server && m.At.After(latest.Began) }) ||
		slices.ContainsFunc(copies, func(c lb.Copy) bool { return c.Origin == server })

	return server, latest.Former[index].IsDated || (latest.isIntact(index) && !hasReturned)
}

// Check asks whether an old origin still has its segments. Origins delete them, or restart without them.
type Check struct {
	Origin fingerprint.Full
	URI    string // of the oldest that is listed

	run      int
	playlist *playlist
}

// DueCheck returns a check for a viewer's playlist if that reaches further back than the store, or nil.
func (t *Tracker) DueCheck(r Request) *Check {
	p := t.lock(&r)
	defer p.mu.Unlock()

	v := p.viewOf(r)
	if v == nil || v.Segments[0].Run == p.Run || time.Since(p.checked) < checkInterval {
		return nil
	}

	p.checked = time.Now()
	if v.startOfLast(KeptWindow, v.next()) == v.first() {
		return nil
	}

	oldest := v.Segments[0]

	return &Check{Origin: oldest.Origin, URI: string(withContext([]byte(oldest.URI), r.Context)), run: oldest.Run, playlist: p}
}

// Report takes the result. Neither is true if the origin has not told.
func (c *Check) Report(exists, isGone bool) { //nolint:revive // they are results, and no options
	p := c.playlist
	p.mu.Lock()
	defer p.mu.Unlock()

	if !exists && p.silentSince.IsZero() {
		p.silentSince = time.Now()
	}

	isLost := isGone || (!exists && time.Since(p.silentSince) > restartTime)
	if isLost {
		p.lostRuns = max(p.lostRuns, c.run+1)
	}
	if isLost || exists {
		p.silentSince = time.Time{}
	}
}
