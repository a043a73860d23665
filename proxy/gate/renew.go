package gate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/gate/show"
	"srsx/proxy/panics"
	"srsx/proxy/session/sessions"
)

const (
	// maxRenewals bounds the viewers that a peer checks at a time, since each may be a call of a hook.
	maxRenewals = 256
	// renewalTime is the most time for the checks of all connected viewers. The encoder of a new show waits for them.
	renewalTime = 3 * time.Second
	// renewalMargin is the time for an answer to come back, and for a connection to close.
	renewalMargin = 300 * time.Millisecond
)

var errEdgeIsSilent = errors.New("it is the pull of an edge that has not checked its viewers")

// renewal is a connected viewer that needs a permit for another show.
type renewal struct {
	*sessions.Entry

	show    show.ID     // may be [show.Unheard]
	aliases []lb.Stream // that it has not named, but may get
}

// isConnectedViewer reports whether this peer must check a session again. HLS checks each response instead. This peer's
// own pulls, and those of the other members, have no need: their viewers do. Upstream checks the clients that an edge only relays.
func (g *Gate) isConnectedViewer(e *sessions.Entry) bool {
	req := &e.Request
	if req.Publish || req.Kind.IsPolled() || e.IsPull() || isOfChannel(req) {
		return false
	}
	if g.upstream != nil && req.IsRelayed() {
		return false
	}

	grant := e.Grant()
	isPullOfMember := grant.By == proxy.ByEdge && grant.Edge == "" && !isSignedByRule(grant)

	return !isPullOfMember
}

// needsRenewal reports whether a session may not get a show by its permit.
func (g *Gate) needsRenewal(e *sessions.Entry, next show.ID) bool {
	if next == "" || !g.isConnectedViewer(e) {
		return false
	}

	held := showIn(e).ID

	return held != next && !next.Precedes(held)
}

// isSignedByRule reports whether an edge without a token has proved its pull with a key or secret of a rule.
func isSignedByRule(pull proxy.Grant) bool { return !pull.Until.IsZero() }

// renewAll returns when each viewer has its permit or is gone. One that is not decided in time is disconnected.
func (g *Gate) renewAll(ctx context.Context, due []renewal, within time.Duration) {
	if len(due) == 0 {
		return
	}

	deciding, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	var checks errgroup.Group
	checks.SetLimit(maxRenewals)

	hasFailed := make([]bool, len(due))
	for i, viewer := range due {
		checks.Go(func() error {
			err := g.awaitRenewal(deciding, viewer)
			if err != nil && viewer.IsViewer() { // so that srsx status counts it
				_ = g.host.Refuse(viewer.ID, viewer.Request, err)
			}
			if err != nil {
				hasFailed[i] = true
				g.table.End(viewer.ID, fmt.Errorf("%w (%s)", proxy.ErrNextShow, proxy.ReasonText(err)))
			}

			return nil
		})
	}
	_ = checks.Wait() // none fails

	closing, cancel := context.WithTimeout(ctx, renewalMargin)
	defer cancel()

	for i, viewer := range due {
		if hasFailed[i] {
			_ = g.table.AwaitEnd(closing, viewer.ID) // it is canceled in any case
		}
	}
}

// awaitRenewal asks once for a viewer, even if the call and the log bring the show together.
func (g *Gate) awaitRenewal(ctx context.Context, viewer renewal) error {
	result := g.renewals.DoChan(fmt.Sprint(viewer.ID, viewer.show), func() (any, error) {
		return nil, panics.Call(func() error { return g.renew(ctx, viewer) })
	})

	select {
	case done := <-result:
		return done.Err
	case <-ctx.Done():
		return proxy.ErrNoDecision
	}
}

func (g *Gate) renew(ctx context.Context, viewer renewal) (err error) {
	if viewer.show.IsUnheard() {
		return g.renewInDoubt(ctx, viewer)
	}
	if !g.needsRenewal(viewer.Entry, viewer.show) {
		return nil
	}

	grant := viewer.Grant()
	if grant.By == proxy.ByEdge {
		err = g.renewPull(ctx, viewer)
	} else {
		grant, err = g.checkAgain(ctx, viewer)
		err = cmp.Or(err, viewer.show.CheckExpiry(grant))
	}
	if err != nil {
		return err
	}

	amend(viewer.Entry, func(t *mint.Terms) {
		t.Grant = grant
		t.Show = string(viewer.show)
		t.Checked = time.Now()
	})

	return nil
}

// checkAgain decides on a connected client as on a new one, except that no limit applies.
func (g *Gate) checkAgain(ctx context.Context, viewer renewal) (proxy.Grant, error) {
	e := viewer.Entry
	held := e.Grant()

	req := e.Request
	req.Permit = nil
	req.Aliases = slices.Concat(req.Aliases, viewer.aliases)
	req.Show = string(viewer.show) // so upstream need not be asked for it
	req.KeyID = cmp.Or(req.KeyID, held.KeyID)

	hasOnlyGrant := req.Query == "" && held.By == proxy.BySignature // another peer has seen its address
	if hasOnlyGrant && !g.hooksGuardPlaying() && time.Now().Before(held.Until) {
		return held, nil
	}

	id := g.table.NewID()
	p, err := g.decideWithUpstream(ctx, id, req)
	if errors.Is(err, proxy.ErrForbidden) && !hasPlayed(e) && !g.consentOf(&req).IsUsed() { //nolint:contextcheck // it waits a second at most
		req.Continues = true
		p, err = g.decideWithUpstream(ctx, id, req)
	}
	if err != nil {
		return held, err
	}

	g.reportEnd(id, req, p, proxy.Usage{})

	p.grant.Edge = held.Edge

	return p.grant, nil
}

// renewPull has an edge outside the cluster check its viewers. One without a token cannot be asked. Its pull ends, and
// it checks them before the next one. An edge of another cluster sends no mark, and would only connect again.
func (g *Gate) renewPull(ctx context.Context, pull renewal) error {
	req := &pull.Request
	if !g.hooksGuardPlaying() && g.rules.Audience(req.Stream) == access.Everyone {
		return nil
	}

	mark := access.PullMarkOf(req.Query)
	hasToken := !isSignedByRule(pull.Grant())
	hasOnlyNewViewers := mark.Start == "" && !hasPlayed(pull.Entry)
	if mark.Edge == "" || (!hasToken && hasOnlyNewViewers) {
		return nil
	}
	if !hasToken || g.config.LinksTo == nil {
		return errEdgeIsSilent
	}

	links := g.config.LinksTo(ctx, mark.Edge, req.Client.Addr())
	if len(links) == 0 {
		return errEdgeIsSilent
	}

	for _, link := range links {
		deadline, _ := ctx.Deadline()
		isDone, _ := callNextShow.AskVia(ctx, link, nextShow{Stream: req.Stream, Show: pull.show, Within: time.Until(deadline) - renewalMargin})
		if !isDone {
			return errEdgeIsSilent
		}
	}

	return nil
}

// renewNew is for a session that has just entered the table. A show may have begun during its admission, or while the
// pull of an edge was not connected.
func (g *Gate) renewNew(ctx context.Context, e *sessions.Entry) {
	if !g.shows.HasShows() {
		return
	}

	start := access.PullMarkOf(e.Request.Query).Start
	if e.Grant().By == proxy.ByEdge && start != "" && start < showIn(e).ID.Start() {
		amend(e, func(t *mint.Terms) { t.Show = "" })
	}

	g.renewAll(ctx, g.overdue([]*sessions.Entry{e}), renewalTime)
}

// SignPull returns the query of a pull. Those of HLS get no mark, because upstream names the show in each response.
func (g *Gate) SignPull(ctx context.Context, stream lb.Stream, isOfHLS bool, query string) string { //nolint:revive // the bool is a fact
	query = g.rules.SignPull(stream, query)
	if g.shows != nil || isOfHLS {
		return query
	}

	viewers := slices.DeleteFunc(g.table.OfStream(stream), func(e *sessions.Entry) bool {
		hasExpired := e.Grant().HasExpired() // the pull may wait upstream until the next show

		isWaiting := g.upstream == nil && e.Bytes() == 0 && !hasExpired // a pull without media would not outlive its end
		isOpenToAll := g.remote == nil && e.Permit().Show() == ""       // without a token, upstream may not have told

		return !e.Request.Shared || e.Request.Kind.IsPolled() || isOpenToAll || isWaiting
	})

	var latest show.Answer
	if len(viewers) > 0 {
		latest, _ = g.remoteShow(ctx, stream) // without an answer, upstream ends the pull by its mark
	}

	if latest.ID != "" {
		next := nextShow{Stream: stream, Show: latest.ID, Within: renewalTime}
		g.renewViewersOf(ctx, next)

		viewers = slices.DeleteFunc(viewers, func(e *sessions.Entry) bool { return g.needsRenewal(e, next.Show) }) // they have ended
	}

	mark := access.PullMark{Edge: access.EdgeMark(g.config.Group.Self().ID)}
	for _, e := range viewers {
		start := showIn(e).ID.Start()
		if g.upstream != nil || start != show.ID("").Start() { // else upstream may not have told
			mark.Start = min(cmp.Or(mark.Start, start), start)
		}
	}

	return mark.AddTo(query)
}
