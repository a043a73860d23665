// Package outcome answers whether clients are served. Each peer and edge keeps a [Ledger] of the clients that it
// has failed in the last minute, through no fault of their own. The ledgers add up to one figure, [Clients], for
// srsx status, the console and the alerts. See docs/reference/monitoring.md.
package outcome

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
)

const (
	// Memory is how long a failure counts.
	Memory = time.Minute
	// maxFailures bounds the memory of a ledger. Further clients are not counted.
	maxFailures = 10_000
	// refusalTime is how long an origin may take media before it has checked the password. MediaMTX reads 2 s of
	// media, and then delays its refusal by up to 4 s.
	refusalTime = 8 * time.Second

	// A viewer has given up if it leaves after patience without any media. It then counts as waiting for
	// giveUpMemory, in which the encoder's peer can ask for it.
	patience     = 2500 * time.Millisecond
	giveUpMemory = 6 * time.Second
)

// Attempt is how a client's request or session has ended.
type Attempt struct {
	*proxy.Request

	Err         error
	IsPublished bool // the stream, as far as this peer knows

	// Only for a session.
	HadMedia bool
	Lasted   time.Duration
}

func (a *Attempt) isHLS() bool { return a.Kind.IsPolled() || a.Primary }

// isOffAir reports whether a viewer has nothing to miss. An edge may not know what is published.
func (a *Attempt) isOffAir() bool {
	return !a.Publish && !a.IsPublished && !a.Shared && a.Kind != proxy.KindPull
}

// client is what stays the same when a client tries again. Only its last failure counts.
type client struct {
	stream  lb.Stream
	publish bool
	addr    netip.Addr
}

type failure struct {
	outcome Outcome
	reason  Reason
	err     error
	clients int // 0: it counts only if it happens again
	at      time.Time
}

// Ledger remembers the failures of one peer. It is safe for concurrent use.
type Ledger struct {
	mu       sync.Mutex // guards what follows
	failures map[client]failure
	gaveUp   map[client]time.Time

	hasBeenOnAir bool // an origin has accepted an encoder
	refusals     int  // of encoders by origins

	inherited   []Group // from the process before a hot restart
	inheritedAt time.Time
}

// NewLedger returns an empty ledger. It needs regular calls of [Ledger.Expire].
func NewLedger() *Ledger {
	return &Ledger{failures: make(map[client]failure), gaveUp: make(map[client]time.Time)}
}

// NoteRejection notes a connection that a listener has closed at once. Most clients of RTMP are encoders.
func (l *Ledger) NoteRejection(listener string, from netip.Addr, err error) {
	err = fmt.Errorf("connections at -%s: %w", listener, err)
	l.note(client{addr: from, publish: listener == "rtmp"}, failure{outcome: Refused, reason: reasonOfRefusal(err), err: err, clients: 1})
}

// NoteRefusal notes a client that has got no session. The name of its stream must hold no secret.
func (l *Ledger) NoteRefusal(a Attempt) {
	reason := reasonOfRefusal(a.Err)
	if a.isOffAir() && reason != Undecided { // without a leader, this peer may not know what is published
		return
	}

	l.note(clientOf(&a), failure{outcome: Refused, reason: reason, err: a.Err, clients: 1})
}

// NoteEnd notes the end of a session, or a failed request within one. It reports whether the client was failed.
func (l *Ledger) NoteEnd(a Attempt) (isFailure bool) {
	if !a.HadMedia && proxy.IsNormalEnd(a.Err) {
		l.noteDeparture(&a)
	}

	reason := reasonOfEnd(&a)
	wasOnAir := a.Publish && a.HadMedia && a.Lasted >= refusalTime
	if wasOnAir {
		l.NoteEncoder(a.Lasted)
	} else if reason == noFault && a.Publish && isAny(a.Err, proxy.ErrRefused, proxy.ErrOriginClosed, proxy.ErrOriginEnded) {
		l.noteRefusedEncoder(&a)
	}

	if reason == noFault && wasOnAir && errors.Is(a.Err, proxy.ErrOriginEnded) {
		l.note(clientOf(&a), failure{outcome: Cut, reason: OriginFailed, err: a.Err}) // one such end may be a kick there
		return false
	}

	f := failure{outcome: Refused, reason: reason, err: a.Err, clients: 1}
	if a.HadMedia {
		f.outcome = Cut
	}

	// A stream is also unpublished when it has found no origin.
	hasLostShow := a.HadMedia && (reason == NoOrigin || reason == NoRoom || reason == Undecided)
	// A pull starts again and keeps its viewers, and an HLS player follows with its next request.
	isPull := a.Kind == proxy.KindPull || (a.FromPeer && !a.Publish)
	hasMoved := reason == Moved || isAny(a.Err, proxy.ErrOriginLost)
	goesOn := (isPull && a.HadMedia) || ((isPull || a.isHLS()) && hasMoved)
	if goesOn || (a.isOffAir() && !hasLostShow) {
		return false
	}

	l.note(clientOf(&a), f)

	return reason != noFault
}

// NoteEncoder notes for how long an origin has taken the media of an encoder.
func (l *Ledger) NoteEncoder(lasted time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.hasBeenOnAir = l.hasBeenOnAir || lasted >= refusalTime
}

func (l *Ledger) noteRefusedEncoder(a *Attempt) {
	l.mu.Lock()
	l.refusals++
	mayCount := !l.hasBeenOnAir
	last, isKnown := l.failures[clientOf(a)]
	l.mu.Unlock()

	if mayCount && (!isKnown || last.reason == AllRefused) {
		l.note(clientOf(a), failure{outcome: Refused, reason: AllRefused, err: a.Err, clients: 1})
	}
}

// NoteWaitingViewers notes viewers that get nothing of a stream, although its encoder sends. where names their peers.
func (l *Ledger) NoteWaitingViewers(stream lb.Stream, viewers int, where string) {
	err := fmt.Errorf("its viewers wait at %s", where)
	l.note(client{stream: stream}, failure{outcome: Waiting, reason: NoMedia, err: err, clients: viewers})
}

// NoteWaitingEncoder notes an encoder that stays connected while no origin takes its media.
func (l *Ledger) NoteWaitingEncoder(r *proxy.Request, origin string) {
	err := fmt.Errorf("%s no longer takes its media", origin)
	l.note(clientOf(&Attempt{Request: r}), failure{outcome: Waiting, reason: OriginFailed, err: err, clients: 1})
}

func clientOf(a *Attempt) client {
	return client{stream: a.Stream, publish: a.Publish, addr: a.Client.Addr()}
}

func (l *Ledger) note(key client, f failure) {
	if f.reason == noFault {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	last, isKnown := l.failures[key]
	if isKnown && last.reason != AllRefused {
		f.clients = max(f.clients, 1)
	}
	if last.outcome == Cut && f.outcome == Refused { // it is still not back
		f.outcome = Cut
	}

	if isKnown || len(l.failures) < maxFailures {
		f.at = time.Now()
		l.failures[key] = f
	}
}

// noteDeparture notes a client that has left without any media. Sessions of HLS and WebRTC outlast their viewers.
func (l *Ledger) noteDeparture(a *Attempt) {
	if a.Publish || a.isOffAir() || a.isHLS() || a.Kind.IsNegotiated() || a.Kind == proxy.KindPull || a.Lasted < patience {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.gaveUp) < maxFailures {
		l.gaveUp[clientOf(a)] = time.Now()
	}
}

// GaveUp returns the stream of each viewer that has just given up. Only the encoder's peer knows whether there
// was media to get.
func (l *Ledger) GaveUp() (streams []lb.Stream) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for key := range l.gaveUp {
		streams = append(streams, key.stream)
	}

	return streams
}

// Inherit replaces the failures of the process before a hot restart.
func (l *Ledger) Inherit(groups []Group) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.inherited = groups
	l.inheritedAt = time.Now()
}

// Expire forgets what is too old to count.
func (l *Ledger) Expire(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	maps.DeleteFunc(l.failures, func(_ client, f failure) bool { return now.Sub(f.at) > Memory })
	maps.DeleteFunc(l.gaveUp, func(_ client, at time.Time) bool { return now.Sub(at) > giveUpMemory })

	if now.Sub(l.inheritedAt) > Memory {
		l.inherited = nil
	}
}

// Failures returns the failed clients in groups, in no order. Each group has its latest failure as the example.
func (l *Ledger) Failures() (groups []Group) {
	l.mu.Lock()
	defer l.mu.Unlock()

	refusesAll := !l.hasBeenOnAir && l.refusals > 1 // a single refusal is most likely a wrong password

	groups = slices.Clone(l.inherited)
	latest := make(map[int]time.Time) // by group
	for key, f := range l.failures {
		if f.clients == 0 || (f.reason == AllRefused && !refusesAll) {
			continue
		}

		i := slices.IndexFunc(groups, func(g Group) bool { return g.Publish == key.publish && g.Outcome == f.outcome && g.Reason == f.reason })
		if i < 0 {
			i = len(groups)
			groups = append(groups, Group{Publish: key.publish, Outcome: f.outcome, Reason: f.reason})
		}

		groups[i].Clients += f.clients
		if f.at.After(latest[i]) {
			latest[i] = f.at
			groups[i].Example = describe(key, f.err)
		}
	}

	return groups
}

func describe(key client, err error) string {
	const maxText = 300 // characters; an error may list every origin

	subject := key.stream.Short()
	if key.stream.IsZero() {
		subject = key.addr.String()
	}

	// Only the text is passed on, because an error that wraps io.EOF would read as a normal end.
	return fmt.Sprintf("%s: %.*s", subject, maxText, proxy.ReasonText(errors.New(err.Error())))
}
