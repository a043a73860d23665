package sessions

import (
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

const (
	maxCuts = 10_000
	// departureMemory is how long a change of origins counts as the reason for a session's end. A paused
	// player may go without media for much longer.
	departureMemory = time.Minute
	// refusalTime is how long an origin may take media before it refuses the encoder.
	refusalTime = 6 * time.Second
)

// departure is a change of origins of a session that has had media.
type departure struct {
	from  lb.OriginID
	at    time.Time
	bytes int64 // of the session at that time
	state proxy.Changeover
}

// noteDeparture precedes a change of the lease. The caller holds e.mu. A session that tries several
// origins has still left the one that gave it media.
func (e *Entry) noteDeparture(next lb.OriginID) {
	hadMedia := e.Bytes() > 0 || (e.IsPull() && e.PlaysHLS()) // such a pull counts no bytes
	if next == e.lease.Origin.ID || !hadMedia || e.isBetweenOrigins() {
		return
	}
	e.left = &departure{from: e.lease.Origin.ID, at: time.Now(), bytes: e.Bytes()}
}

// isBetweenOrigins reports whether the session has left an origin and has had no media since. The
// caller holds e.mu.
func (e *Entry) isBetweenOrigins() bool {
	if e.left == nil || time.Since(e.left.at) >= departureMemory {
		return false
	}
	return e.left.state == proxy.ChangingOver || (e.left.bytes > 0 && e.left.bytes == e.Bytes())
}

// lastSource returns the origin of the session's last media, and whether the session has left it.
func (e *Entry) lastSource() (origin lb.OriginID, hasLeft bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isBetweenOrigins() {
		return e.left.from, true
	}
	return e.lease.Origin.ID, false
}

// NoteChangeover implements [proxy.Follower].
func (e *Entry) NoteChangeover(state proxy.Changeover) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.left != nil && e.left.state != proxy.Stranded {
		e.left.state = state
	}
}

// lastDeparture returns the zero value for a session that has never changed origins.
func (e *Entry) lastDeparture() departure {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.left == nil {
		return departure{}
	}
	return *e.left
}

// strandedCut returns the cut of a player that had to start again. Its session may go on.
func (e *Entry) strandedCut() (cut Cut, isStranded bool) {
	left := e.lastDeparture()
	if left.state != proxy.Stranded {
		return cut, false
	}

	cut = Cut{Info: e.Info(), Ended: left.at, Final: true}
	cut.Origin = left.from
	cut.Reason = "the next origin, " + e.Origin().Name() + ", cannot continue its playlist, so it must load its address again"
	return cut, true
}

// PlaysHLS reports whether the client asks for each piece of media. Its session outlasts it, so a lack of
// media says nothing about the origin.
func (e *Entry) PlaysHLS() bool { return e.Request.Kind.IsPolled() || e.Request.Primary }

// Resumes reports whether the client opens another session by itself if this one loses its origin. An HLS
// player does so with its next request, and a pull or a channel keeps its viewers meanwhile.
func (e *Entry) Resumes() bool {
	return e.PlaysHLS() || e.IsPull() || (e.Request.FromPeer && !e.Request.Publish)
}

// Cut is a session that ended because it lost its origin. Info.Origin is that origin.
type Cut struct {
	Info

	Reason string
	Ended  time.Time
	Final  bool // a later session of the client does not undo it
}

// cutLog keeps the latest cuts, so that a drain can report them.
type cutLog struct {
	mu   sync.Mutex
	cuts []Cut // guarded by mu; oldest first
}

// NoteEnd records the end of a session if it is a [Cut]. Call it before Remove.
func (t *Table) NoteEnd(e *Entry, cause error) {
	cut, isStranded := e.strandedCut()
	if !isStranded {
		from, reason := e.whyCut(cause)
		if reason == "" {
			return
		}
		cut = Cut{Info: e.Info(), Reason: reason, Ended: time.Now()}
		cut.Origin = from
	}

	l := &t.cuts
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cuts = append(l.cuts, cut)
	l.cuts = l.cuts[max(len(l.cuts)-maxCuts, 0):]
}

// SaveCuts returns the latest cuts, for the process that takes over from this one.
func (t *Table) SaveCuts() []byte {
	t.cuts.mu.Lock()
	defer t.cuts.mu.Unlock()
	text, _ := json.Marshal(t.cuts.cuts) // cannot fail
	return text
}

// LoadCuts restores the result of SaveCuts. It ignores invalid data.
func (t *Table) LoadCuts(text []byte) {
	var earlier []Cut
	if json.Unmarshal(text, &earlier) != nil {
		return
	}

	t.cuts.mu.Lock()
	defer t.cuts.mu.Unlock()
	t.cuts.cuts = append(earlier, t.cuts.cuts...)
}

// IsTurnedAway reports whether the session ends because the origin that it has just changed to refuses it.
func (e *Entry) IsTurnedAway(cause error) bool {
	_, hasLeft := e.lastSource()
	if !e.Request.Publish {
		return hasLeft && errors.Is(cause, proxy.ErrRefused)
	}

	isNew := hasLeft || time.Since(e.lastDeparture().at) < refusalTime

	return isNew && (errors.Is(cause, proxy.ErrRefused) || errors.Is(cause, proxy.ErrOriginEnded))
}

// whyCut returns the origin that the session has lost. reason is empty if it ended for another cause.
func (e *Entry) whyCut(cause error) (from lb.OriginID, reason string) {
	from, hasLeft := e.lastSource()
	if e.IsTurnedAway(cause) {
		from = e.lastDeparture().from
		hasLeft = true
	}

	next := e.Origin().Name()
	// SRS refuses a client by closing its connection, so the cause seldom names a refusal.
	noMedia := "no media at the next origin, " + next + ", which may have refused it"
	isNormalEnd := cause == nil || errors.Is(cause, io.EOF)
	switch {
	case errors.Is(cause, proxy.ErrKicked), errors.Is(cause, proxy.ErrShutdown), errors.Is(cause, proxy.ErrForgotten):
		return from, ""
	case e.Request.Publish && (cause == nil || errors.Is(cause, proxy.ErrPublisherLost)): // the encoder has left
		return from, ""
	case e.Resumes() && (errors.Is(cause, proxy.ErrMoved) || errors.Is(cause, proxy.ErrDrained)):
		return from, ""
	case hasLeft && e.PlaysHLS() && errors.Is(cause, proxy.ErrOriginLost): // between requests, so none has failed
		return from, ""
	case errors.Is(cause, proxy.ErrMoved):
		return from, "it cannot follow its stream to another origin"
	case errors.Is(cause, proxy.ErrDrained):
		return from, "the deadline of the drain has passed"
	case hasLeft && errors.Is(cause, proxy.ErrRefused) && e.Request.Protocol != lb.SRT: // SRT gives a reason
		return from, "the next origin, " + next + ", refused it"
	case hasLeft && !isNormalEnd:
		return from, "the next origin, " + next + ", did not serve it (" + proxy.ReasonText(cause) + ")"
	case hasLeft && !e.PlaysHLS():
		return from, noMedia
	case errors.Is(cause, proxy.ErrOriginLost):
		return from, proxy.ReasonText(cause)
	default:
		return from, ""
	}
}

// client is what stays the same from one session of a client to its next.
type client struct {
	stream lb.Stream
	kind   proxy.Kind
	addr   netip.Addr
}

func clientOf(i Info) client { return client{i.Stream, i.Kind, i.Client.Addr()} }

// Cuts returns the sessions that have lost an origin within some time, oldest first. pending counts the
// open sessions that may still be cut, because their last media came from that origin.
func (t *Table) Cuts(from lb.OriginID, within time.Duration) (cuts []Cut, pending int) {
	open := make(map[uint64]Cut)
	resumed := make(map[client]time.Time) // the start of its newest session that has media
	for _, e := range t.All() {           // first, so that a session that ends meanwhile is in one of the results
		if e.mayLose(from) {
			pending++
		}
		if cut, isStranded := e.strandedCut(); isStranded {
			open[e.ID] = cut
		}
		if key := clientOf(e.Info()); e.Resumes() && e.Bytes() > 0 && e.Started.After(resumed[key]) {
			resumed[key] = e.Started
		}
	}

	t.cuts.mu.Lock()
	defer t.cuts.mu.Unlock()
	for _, cut := range t.cuts.cuts {
		delete(open, cut.ID)
	}

	for _, cut := range slices.AppendSeq(slices.Clip(t.cuts.cuts), maps.Values(open)) {
		hasResumed := !cut.Final && resumed[clientOf(cut.Info)].After(cut.Ended)
		if cut.Origin == from && time.Since(cut.Ended) <= within && !hasResumed {
			cuts = append(cuts, cut)
		}
	}
	slices.SortStableFunc(cuts, func(a, b Cut) int { return a.Ended.Compare(b.Ended) })
	return cuts, pending
}

// mayLose reports whether the session's last media came from an origin, and it may yet be cut.
func (e *Entry) mayLose(origin lb.OriginID) bool {
	if e.PlaysHLS() {
		left := e.lastDeparture()
		return left.from == origin && left.state == proxy.ChangingOver
	}

	source, _ := e.lastSource()
	return source == origin && e.Bytes() > 0
}
