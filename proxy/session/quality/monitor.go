// Package quality answers why a stream stutters. It reads the meters of a peer's sessions, keeps five
// minutes of history, and names the part of the route that is at fault. See docs/reference/health.md.
//
// Once a second, the [Monitor] takes these steps for each stream:
//
//  1. It turns the meter of the stream's source into a sample (source.go), and follows each viewer (viewers.go).
//  2. A pure function judges the last ten samples (judge.go, pauses.go, tracks.go).
//  3. A status keeps those findings from flapping (status.go). Its changes are logged and announced.
//
// The peer with the publisher owns the verdict. Other peers alert it when their viewers suffer (exchange.go).
// An operator's question goes to all peers (answer.go), and the asking peer merges their parts (merge.go).
package quality

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/panics"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/sessions"
)

const (
	// maxEnded is how many streams keep their history after their end. Only those that had trouble do.
	maxEnded = 1000
	// maxChanges bounds the log lines and events of one second, for when a whole peer or origin is in trouble.
	maxChanges = 100
)

// Table is the part of the session table that a [Monitor] reads.
type Table interface {
	All() []*sessions.Entry
	OfStream(s lb.Stream) []*sessions.Entry
}

// Config configures a [Monitor]. Its functions must not block, except Ask.
type Config struct {
	Node  string // this peer's name
	Table Table  // required
	Log   *slog.Logger

	Outcomes *outcome.Ledger // shared with the router; default: a new one

	// Placement looks a stream up in this peer's copy of the state; default: none is placed.
	Placement func(lb.Stream) (p lb.Placement, placed bool)
	// Found lists the streams that came to their origins without srsx. It is optional.
	Found func() []lb.Stream
	// OriginWait returns for how long an origin has left a health check without an answer; default: 0.
	OriginWait func(*lb.Origin) time.Duration
	// DroppedDatagrams returns how many the kernel has dropped at the ports for clients. The count may wrap
	// around; default: 0.
	DroppedDatagrams func() uint32
	// Ask calls [Monitor.Answer] at the other peers, or at least at the holders of some streams. nil: this
	// peer is alone.
	Ask func(ctx context.Context, q Question, about ...lb.Stream) ([]Answer, Gaps)
	// IsSingle means that Ask reaches only edges with a token, and HasEdges that there may be some. Optional.
	IsSingle bool
	HasEdges func() bool
	// OnChange gets the changes of all peers. It is optional.
	OnChange func(Change)
}

// Change says that trouble of a stream has begun, changed or ended.
type Change struct {
	Finding

	Stream lb.Stream `json:"stream"`
	Peer   string    `json:"peer"` // that judges the stream
	Was    Verdict   `json:"was"`
}

// Monitor judges the streams of one peer. It needs [Monitor.Run], and is safe for concurrent use.
type Monitor struct {
	config Config
	wake   chan struct{} // there may be something to tell or ask the other peers

	mu       sync.Mutex // guards what follows, and the Trend of each session's meter
	streams  map[lb.Stream]*stream
	tick     uint32
	served   int            // clients, at that tick
	waited   map[uint64]int // ticks in a row without media, by session id
	timer    window         // only how late each tick was
	delays   ring[millis]   // the same, for five minutes
	news     Question       // not yet announced to the other peers
	series   func(lb.Stream) bool
	handover handover

	reconnects reconnects
}

// stream is what this peer knows of one stream.
type stream struct {
	source  *source     // nil: none is measured here
	history *ring[step] // nil until there is a source, or a viewer falls behind
	status  status      // if this peer is the owner
	concern *concern    // nil while no viewer suffers
	details *details    // nil until there is a viewer or a finding

	census
	seen       uint32 // the last tick at which it had a session
	isOwner    bool
	hadTrouble bool
}

// details is the part of a stream that a healthy publisher alone does not need.
type details struct {
	local      Finding // about this peer and its pull
	deliveries deliveries
	delivered  Finding // about those
	pullLost   uint8   // ticks for which the loss of a silent pull still counts
}

func (s *stream) readDetails() details {
	if s.details == nil {
		return details{}
	}

	return *s.details
}

func (s *stream) ensureDetails() *details {
	if s.details == nil {
		s.details = &details{}
	}

	return s.details
}

// census is a stream's sessions at one tick.
type census struct {
	entry           *sessions.Entry // the publisher, or else a pull; may be nil
	viewers, behind int32
	waiting         int32 // viewers that get nothing, or have just given up
	hasMedia        bool
}

func (c *census) isPublished() bool { return c.entry != nil && c.entry.Request.Publish }

// isLive is false for a stream whose viewers all wait for its start.
func (c *census) isLive() bool { return c.hasMedia || c.isPublished() }

// moment is one tick of the monitor.
type moment struct {
	now           time.Time
	elapsed, late time.Duration
	dropped       uint32 // datagrams, since the last tick
}

// New returns a monitor.
func New(config Config) *Monitor {
	config.Log = cmp.Or(config.Log, slog.New(slog.DiscardHandler))
	config.Outcomes = cmp.Or(config.Outcomes, outcome.NewLedger())
	if config.Placement == nil {
		config.Placement = func(lb.Stream) (lb.Placement, bool) { return lb.Placement{}, false }
	}
	if config.OriginWait == nil {
		config.OriginWait = func(*lb.Origin) time.Duration { return 0 }
	}
	if config.DroppedDatagrams == nil {
		config.DroppedDatagrams = func() uint32 { return 0 }
	}
	if config.OnChange == nil {
		config.OnChange = func(Change) {}
	}
	return &Monitor{config: config, wake: make(chan struct{}, 1), streams: make(map[lb.Stream]*stream), reconnects: make(reconnects)}
}

// Run reads the meters at each full second, when an idle peer wakes anyway, until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	s := &sampler{monitor: m, last: time.Now(), dropped: m.config.DroppedDatagrams()}

	work := []jobs.Job{{Name: "health.sample", Next: s.next, Do: jobs.Func(s.wake)}}
	if m.config.Ask != nil {
		work = append(work, jobs.Job{Name: "health.exchange", Wake: m.wake, Do: jobs.Func(m.exchange)})
	}

	jobs.Run(ctx, work...)
}

// nextSecond returns a full second that is at least half a second away. It keeps the monotonic reading, so
// that setting the clock does not look like a delay.
func nextSecond(now time.Time) time.Time {
	return now.Add(now.Add(time.Second).Round(time.Second).Sub(now.Round(0)))
}

func (m *Monitor) step(ctx context.Context, at moment) {
	changes, forward := m.sample(at)
	if forward != nil {
		forward()
		return
	}
	for _, c := range changes[:min(len(changes), maxChanges)] {
		level := slog.LevelInfo
		if c.Verdict.IsTrouble() {
			level = slog.LevelWarn
		}
		m.config.Log.Log(ctx, level, "stream health changed", "stream", c.Stream, "verdict", c.Verdict, "was", c.Was, "why", c.Text)
		m.config.OnChange(c)
	}
	if len(changes) > maxChanges {
		m.config.Log.WarnContext(ctx, "health of more streams changed", "streams", len(changes)-maxChanges)
	}
}

// sample reads and judges all streams. After a hot restart it only reads, and returns what sends the readings.
func (m *Monitor) sample(at moment) (changes []Change, forward func()) {
	entries := m.config.Table.All()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tick++
	m.served = 0
	m.timer = append(m.timer.last(windowSize-1), sample{late: toMillis(at.late)})
	delay := m.delays.at(at.now)
	*delay = max(*delay, toMillis(at.late))
	m.countWaits(entries)
	for _, e := range entries {
		m.count(e, at.now)
	}

	m.config.Outcomes.Expire(at.now)
	for _, name := range m.config.Outcomes.GaveUp() {
		m.visit(name).waiting++
	}

	if m.handover.send != nil {
		return nil, m.collect(entries, at)
	}
	ownTimer := judgeTimer(m.timer, m.config.Node)
	m.reconnects.expire(at.now)
	ended := 0
	for name, s := range m.streams {
		if s.seen != m.tick {
			m.noteEnd(s.source, at.now)
			m.retire(name, s, &ended)
			continue
		}
		m.readSource(s, at)
		was := s.status.Verdict
		changed := m.judge(name, s, ownTimer, at.now)
		if changed {
			changes = append(changes, Change{Finding: explain(s.status.Finding), Stream: name, Peer: m.config.Node, Was: cmp.Or(was, OK)})
		}
		m.noteWaiting(name, s, at.now)
		s.record(at.now)
	}
	clear(m.handover.sources)
	if m.config.Ask != nil && len(changes) > 0 {
		m.news.Changes = append(m.news.Changes, changes...)
		m.news.Changes = m.news.Changes[:min(len(m.news.Changes), maxChanges)]
		jobs.Signal(m.wake)
	}
	return changes, nil
}

// visit returns a stream with the census of this tick.
func (m *Monitor) visit(name lb.Stream) *stream {
	s := m.streams[name]
	if s == nil {
		s = &stream{}
		m.streams[name] = s
	}
	if s.seen != m.tick {
		s.seen = m.tick
		s.census = census{}
	}

	return s
}

// count adds a session to its stream's census, and reads a viewer's meter.
func (m *Monitor) count(e *sessions.Entry, now time.Time) {
	s := m.visit(e.Request.Stream)
	s.hasMedia = s.hasMedia || e.Bytes() > 0
	if e.Request.Publish {
		m.countClient(s, e, now)
	}
	if e.Request.Publish || e.IsPull() {
		if s.entry == nil || m.isBetterSource(e, s.entry) {
			s.entry = e
		}
		return
	}
	if !e.IsViewer() {
		return
	}

	m.readViewer(e, now)
	m.countClient(s, e, now)
	s.ensureDetails().deliveries.count(e, now)
	s.viewers++
	if e.Meter().Trend.IsBehind {
		s.behind++
	}
}

// isBetterSource prefers a publisher to a pull, then a session that is measured, and then the older one.
func (m *Monitor) isBetterSource(a, b *sessions.Entry) bool {
	order := cmp.Or(trueFirst(a.Request.Publish, b.Request.Publish), trueFirst(m.isMeasured(a), m.isMeasured(b)), a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID))
	return order < 0
}

func (m *Monitor) isMeasured(e *sessions.Entry) bool {
	publisher, _ := e.Meter().Get()
	_, inherited := m.handover.media[e.ID]
	return publisher != nil || inherited
}

func (m *Monitor) readViewer(e *sessions.Entry, now time.Time) {
	_, probe := e.Meter().Get()
	if probe == nil {
		e.Meter().Trend = m.handover.viewers[e.ID]
		return
	}
	if !isDue(e, uint64(m.tick), now) {
		return
	}
	defer panics.Recover(e.Cancel)
	var r viewerReading
	r.Link, r.Behind = probe.ViewerLink()
	r.Written = e.Bytes()
	follow(&e.Meter().Trend, &r, uint32(now.Sub(e.Started).Milliseconds()))
}

// readSource adds the new readings of a stream's source to its window and its history.
func (m *Monitor) readSource(s *stream, at moment) {
	if s.source != nil && s.source.entry != s.entry {
		m.noteEnd(s.source, at.now)
		s.dropSource()
	}
	if s.entry == nil {
		return
	}
	for _, r := range m.readings(s.entry, at) {
		if s.source == nil {
			s.source = &source{entry: s.entry, isPull: !s.isPublished()}
			s.source.inherit(m.handover.media[s.entry.ID])
		}
		if s.isPublished() {
			origin := s.entry.Origin()
			r.Origin.Unanswered = max(r.Origin.Unanswered, m.config.OriginWait(&origin))
		}

		moved := s.source.followOrigin()
		s.source.add(&r)
		s.source.record(s.currentStep(at.now))
		if moved {
			s.forgetOriginPauses()
		}
	}
}

// readings returns one reading of a source that this process serves. For another, it returns those that have
// come since the last tick.
func (m *Monitor) readings(e *sessions.Entry, at moment) []SourceReading {
	publisher, _ := e.Meter().Get()
	if publisher == nil {
		return m.handover.sources[e.ID]
	}
	defer panics.Recover(e.Cancel)
	r := SourceReading{Elapsed: at.elapsed, Late: at.late, Dropped: at.dropped, Flow: publisher.Take(at.now)}
	r.Encoder, r.Origin = publisher.Links()
	return []SourceReading{r}
}

// judge updates a stream's verdict, and reports whether that is a change to announce.
func (m *Monitor) judge(name lb.Stream, s *stream, ownTimer Finding, now time.Time) (changed bool) {
	f := ownTimer
	calm := Finding{Verdict: Unmeasured}
	if s.source != nil {
		f = s.source.judge(m.config.Node, lastMinute(s.history, now))
		calm.Verdict = OK
	}

	if s.readDetails().pullLost > 0 {
		s.details.pullLost--
		if !f.Verdict.IsTrouble() {
			f = findingf(CannotTell, "The peer %s has lost its pull after a silence. Look at its line upstream, and inspect the stream where it is published.", m.config.Node)
		}
	}

	if s.details != nil || f.Verdict.IsTrouble() {
		d := s.ensureDetails()
		d.local = f
		d.delivered = d.deliveries.judge(m.config.Node)
	}

	s.isOwner = s.isLive() && (s.isPublished() || !m.hasPublisher(name))
	m.noteConcern(name, s, now)
	if !s.isOwner {
		s.status = status{}
		return false
	}
	if !f.Verdict.IsTrouble() && s.isPublished() {
		f = m.reconnects.judge(name, now)
		s.status.certain = f.Verdict.IsTrouble()
	}
	if !f.Verdict.IsTrouble() {
		f = m.judgeDelivery(s, now)
	}
	if !f.Verdict.IsTrouble() {
		f = calm
	}
	return s.status.update(f, now)
}

// hasPublisher reports whether a stream is published through some peer.
func (m *Monitor) hasPublisher(name lb.Stream) bool {
	p, placed := m.config.Placement(name)
	return placed && p.Publishing && !p.Found()
}

// retire handles a stream without sessions. ended counts those that are kept.
func (m *Monitor) retire(name lb.Stream, s *stream, ended *int) {
	const keptTicks = historyLength * uint32(historyStep/time.Second)
	if !s.hadTrouble || m.tick-s.seen > keptTicks || *ended >= maxEnded {
		delete(m.streams, name)
		return
	}
	*ended++
	*s = stream{history: s.history, seen: s.seen, hadTrouble: true}
}

// dropSource forgets a source that has ended. Its verdict ends with it, but the viewers of a pull stay, and
// have had its last pause.
func (s *stream) dropSource() {
	e := s.source.evidence()
	if e.isPull && s.viewers > 0 && e.window[len(e.window)-1].silence.duration() >= longPause+e.longestStill {
		s.ensureDetails().pullLost = windowSize
	}

	s.source = nil
	s.status = status{}
}

// forgetOriginPauses keeps the pauses of one origin out of the next one's leg.
func (s *stream) forgetOriginPauses() {
	for i := range s.history.steps {
		s.history.steps[i].originPauses = 0
	}
}

func (s *stream) currentStep(now time.Time) *step {
	if s.history == nil {
		s.history = &ring[step]{}
	}
	return s.history.at(now)
}

// record adds the verdict and the viewers to the history.
func (s *stream) record(now time.Time) {
	isNotable := s.behind > 0 || s.status.Verdict.IsTrouble()
	if s.history == nil && !isNotable {
		return
	}
	current := s.currentStep(now)
	current.verdict = max(current.verdict, rank(s.status.Verdict))
	current.behind = max(current.behind, saturate(int(s.behind)))
	s.hadTrouble = s.hadTrouble || isNotable || current.pauses > 0
}

// explain gives a finding that is no trouble a text too.
func explain(f Finding) Finding {
	switch {
	case f.Text != "":
	case f.Verdict == OK:
		f.Text = "The stream is healthy: its media arrives in time and the origin takes it."
	default:
		f.Text = "The stream's source is not measured, and no fault shows on the way to its viewers."
	}
	return f
}
