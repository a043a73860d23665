package edgelink

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/edgelink/duplex"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/sessions"
)

// link is one connection of an edge, at the peer.
type link struct {
	Identity // ID and Name start with the token's name, so an edge cannot pose as one of another token

	hub     *Hub
	token   access.EdgeToken
	secret  string // as the edge has shown it
	addr    netip.AddrPort
	started time.Time
	conn    *duplex.Conn
	end     context.CancelCauseFunc
	alerts  *rate.Limiter

	mu          sync.Mutex // guards the rest
	state       linkState
	keysChanged <-chan struct{}
	rechecked   time.Time
}

// linkState is what the edge has said last.
type linkState struct {
	isListed          bool
	sessions, streams int
	signed            []sessions.Info // never changed in place
	ended             time.Time
	report            lb.EdgeReport // without its pulls
}

func (s linkState) hasEnded() bool { return !s.ended.IsZero() }

func (s linkState) isForgotten() bool { return s.hasEnded() && time.Since(s.ended) > listedAsFailed }

func (s linkState) asMember() group.State {
	switch {
	case !s.hasEnded():
		return group.Alive
	case s.report.Stopping:
		return group.Left
	default:
		return group.Failed
	}
}

func newLink(h *Hub, r *http.Request, caller netip.AddrPort, token access.EdgeToken, end context.CancelCauseFunc) *link {
	said := r.URL.Query()
	prefix := token.Name + "/"
	id := word(said.Get("id")) + "@" + caller.Addr().String() // a cloned host has the same node ID

	return &link{
		Identity: Identity{ID: prefix + id, Name: prefix + word(said.Get("name")), Version: word(said.Get("version"))},
		hub:      h, token: token, secret: secretOf(r), addr: caller, started: time.Now(), end: end,
		alerts: rate.NewLimiter(rate.Every(lagsInterval), 2),
	}
}

// serve answers the edge from a group of its own, which has none of the calls between peers.
func (l *link) serve(ctx context.Context) error {
	defer l.noteEnd()
	l.endIfRevoked() // since the handshake

	allowed := group.New("", "")
	callAdmit.Handle(allowed, l.admit)
	callKey.Serve(allowed, l.findKey)
	callLeft.Serve(allowed, l.left)
	callLags.Handle(allowed, l.lags)
	callSync.Serve(allowed, l.sync)
	callReport.Handle(allowed, l.report)
	callLocate.Handle(allowed, l.locate)

	err := l.conn.Run(ctx, allowed.AnswerWithin)
	if !errors.Is(err, proxy.ErrShutdown) { // that says nothing about the edge
		l.withdrawReport()
	}

	return err
}

func (l *link) read() linkState {
	l.mu.Lock()
	defer l.mu.Unlock()

	return l.state
}

func (l *link) noteEnd() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.state = linkState{isListed: l.state.isListed, report: l.state.report, ended: time.Now()}
}

func (l *link) hasToken() bool {
	current, isKnown := l.hub.config.Guard.FindEdgeToken(l.secret, l.addr.Addr())

	return isKnown && current.Name == l.token.Name
}

func (l *link) endIfRevoked() {
	if !l.hasToken() {
		l.end(proxy.ErrEdgeRemoved)
	}
}

func (l *link) sync(q syncQuestion) syncAnswer {
	l.note(&q)

	a := syncAnswer{Terms: l.hub.terms(l.token.Name), Recheck: l.takeRecheck()} // before the grants, so that no change is missed
	a.Revoked = l.revokedAmong(firstOf(q.Grants, maxRemembered))
	for _, stream := range firstOf(q.Watched, maxRemembered) {
		a.Watched = append(a.Watched, l.hub.protectionOf(stream))
	}

	a.Cutoffs = make(map[int]time.Time)
	for i, stream := range firstOf(q.Keyless, maxRemembered) {
		if l.hub.config.Gate.IsLocked(stream) {
			a.Cutoffs[i] = a.Terms.Now
		}
	}

	for _, stream := range firstOf(q.Guarded, maxRemembered) {
		if l.hub.config.Gate.IsInDoubt(stream) {
			a.InDoubt = append(a.InDoubt, stream)
		}
	}

	return a
}

func (l *link) lags(ctx context.Context, streams []lb.Stream) (group.Nothing, error) {
	if l.alerts.Allow() {
		l.hub.config.Alert(ctx, streams)
	}

	return group.Nothing{}, nil
}

func (l *link) note(q *syncQuestion) {
	const maxCount = 10_000_000

	l.mu.Lock()
	defer l.mu.Unlock()

	l.state.isListed = !q.IsReplaced
	l.state.sessions = min(max(q.Sessions, 0), maxCount)
	l.state.streams = min(max(q.Streams, 0), maxCount)
	if q.Signed == nil {
		return
	}

	l.state.signed = nil
	for name, addrs := range q.Signed {
		stream, _ := lb.ParseStream(name) // no visit has the zero stream
		for _, addr := range firstOf(addrs, maxRemembered-len(l.state.signed)) {
			client := access.ClientBehind(l.addr, netip.AddrPortFrom(addr, 0))
			l.state.signed = append(l.state.signed, sessions.Info{Stream: stream, Client: client})
		}
	}
}

// takeRecheck reports whether a key may have been revoked since the last call.
func (l *link) takeRecheck() bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if !isClosed(l.keysChanged) && time.Since(l.rechecked) < recheckInterval {
		return false
	}

	l.keysChanged = l.hub.config.Guard.Keys().Changed()
	l.rechecked = time.Now()

	return true
}

func (l *link) revokedAmong(grants []revocable) (revoked []revocable) {
	previews := 0
	for _, r := range grants {
		if r.Token != "" {
			previews++
		}

		isExcess := r.Token != "" && (previews > maxPreviews || len(r.Token) > maxName)
		if isExcess || l.hub.config.Guard.Recheck(proxy.Grant{By: proxy.ByEdge, KeyID: r.KeyID, Token: r.Token}, false) != nil {
			revoked = append(revoked, r)
		}
	}

	return revoked
}

func firstOf[T any](list []T, n int) []T { return list[:min(len(list), n)] }

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
