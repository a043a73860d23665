package routing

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
	"srsx/proxy/gate/show"
	"srsx/proxy/panics"
	"srsx/proxy/session/sessions"
)

// maxRenewals bounds the viewers that a peer checks at a time, since each may be a call of a hook.
const maxRenewals = 256

var errEdgeIsSilent = errors.New("it is the pull of an edge that has not checked its viewers")

// renewal is a connected viewer that needs a permit for another show.
type renewal struct {
	*sessions.Entry

	show    show.ID
	aliases []lb.Stream // that it has not named, but may get
}

// needsRenewal reports whether a session may not get a show by its permit. This peer's own pulls, and those of the
// other members, have no need: their viewers do. Upstream checks the clients that an edge only relays.
func (r *Router) needsRenewal(e *sessions.Entry, next show.ID) bool {
	req := &e.Request
	if next == "" || req.Publish || req.Kind.IsPolled() || e.IsPull() || isOfChannel(req) || (r.gate.upstream != nil && req.IsRelayed()) {
		return false
	}

	grant := e.Grant()
	isPullOfMember := grant.By == proxy.ByEdge && grant.Edge == "" && !isSignedByRule(grant)
	held := show.Parse(e.Permit().Show()).ID

	return !isPullOfMember && held != next && !next.Precedes(held)
}

// isSignedByRule reports whether an edge without a token has proved its pull with a key or secret of a rule.
func isSignedByRule(pull proxy.Grant) bool { return !pull.Until.IsZero() }

// renewAll returns when each viewer has its permit or is gone. One that is not decided in time is disconnected.
func (r *Router) renewAll(ctx context.Context, due []renewal, within time.Duration) {
	if len(due) == 0 {
		return
	}

	deciding, cancel := context.WithTimeout(ctx, within)
	defer cancel()

	var checks errgroup.Group
	checks.SetLimit(maxRenewals)

	for _, viewer := range due {
		checks.Go(func() error {
			err := r.awaitRenewal(deciding, viewer)
			if err != nil && viewer.IsViewer() { // so that srsx status counts it
				_ = r.refuse(viewer.ID, viewer.Request, err)
			}
			if err != nil {
				r.End(viewer.ID, fmt.Errorf("%w (%s)", proxy.ErrNextShow, proxy.ReasonText(err)))
			}

			return nil
		})
	}
	_ = checks.Wait() // none fails

	closing, cancel := context.WithTimeout(ctx, renewalMargin)
	defer cancel()

	for _, viewer := range due {
		if r.needsRenewal(viewer.Entry, viewer.show) {
			_ = r.AwaitEnd(closing, viewer.ID) // it is canceled in any case
		}
	}
}

// awaitRenewal asks once for a viewer, even if the call and the log bring the show together.
func (r *Router) awaitRenewal(ctx context.Context, viewer renewal) error {
	result := r.renewals.DoChan(fmt.Sprint(viewer.ID, viewer.show), func() (any, error) {
		return nil, panics.Call(func() error { return r.renew(ctx, viewer) })
	})

	select {
	case done := <-result:
		return done.Err
	case <-ctx.Done():
		return proxy.ErrNoDecision
	}
}

func (r *Router) renew(ctx context.Context, viewer renewal) (err error) {
	if !r.needsRenewal(viewer.Entry, viewer.show) {
		return nil
	}

	grant := viewer.Grant()
	if grant.By == proxy.ByEdge {
		err = r.renewPull(ctx, viewer)
	} else {
		grant, err = r.checkAgain(ctx, viewer.Entry, viewer.aliases)
		err = cmp.Or(err, viewer.show.CheckExpiry(grant))
	}

	if err == nil {
		viewer.SetPermit(proxy.IssuePermit(grant, false, string(viewer.show)))
	}

	return err
}

// checkAgain decides on a connected client as on a new one, except that no limit applies.
func (r *Router) checkAgain(ctx context.Context, e *sessions.Entry, aliases []lb.Stream) (proxy.Grant, error) {
	g := &r.gate
	held := e.Grant()

	req := e.Request
	req.Permit = nil
	req.Aliases = slices.Concat(req.Aliases, aliases)
	req.KeyID = cmp.Or(req.KeyID, held.KeyID)

	hasOnlyGrant := req.Query == "" && held.By == proxy.BySignature // another peer has seen its address
	if hasOnlyGrant && !g.hooksGuardPlaying() && time.Now().Before(held.Until) {
		return held, nil
	}

	id := r.NewID()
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
func (r *Router) renewPull(ctx context.Context, pull renewal) error {
	req := &pull.Request
	if !r.gate.hooksGuardPlaying() && r.gate.rules.Audience(req.Stream) == access.Everyone {
		return nil
	}

	mark := access.PullMarkOf(req.Query)
	hasToken := !isSignedByRule(pull.Grant())
	hasOnlyNewViewers := mark.Start == "" && !hasPlayed(pull.Entry)
	if mark.Edge == "" || (!hasToken && hasOnlyNewViewers) {
		return nil
	}
	if !hasToken || r.config.LinksTo == nil {
		return errEdgeIsSilent
	}

	links := r.config.LinksTo(ctx, mark.Edge, req.Client.Addr())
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
func (r *Router) renewNew(ctx context.Context, s *session) {
	if !r.config.Shows.HasShows() {
		return
	}

	start := access.PullMarkOf(s.Request.Query).Start
	if s.Grant().By == proxy.ByEdge && start != "" && start < show.Parse(s.Permit().Show()).ID.Start() {
		s.SetPermit(proxy.IssuePermit(s.Grant(), false, ""))
	}

	r.renewAll(ctx, r.overdue([]*sessions.Entry{&s.Entry}), renewalTime)
}

// signPull returns the query of a pull. Those of HLS get no mark, because upstream names the show in each response.
func (r *Router) signPull(ctx context.Context, stream lb.Stream, isOfHLS bool, query string) string { //nolint:revive // the bool is a fact
	query = r.config.Access.SignPull(stream, query)
	if r.config.Shows != nil || isOfHLS {
		return query
	}

	viewers := slices.DeleteFunc(r.OfStream(stream), func(e *sessions.Entry) bool {
		until := e.Grant().Until
		hasExpired := !until.IsZero() && until.Before(time.Now()) // the pull may wait upstream until the next show

		isWaiting := r.gate.upstream == nil && e.Bytes() == 0 && !hasExpired // a pull without media would not outlive its end
		isOpenToAll := r.gate.remote == nil && e.Permit().Show() == ""       // without a token, upstream may not have told

		return !e.Request.Shared || e.Request.Kind.IsPolled() || isOpenToAll || isWaiting
	})

	var latest show.Show
	if len(viewers) > 0 {
		latest, _ = r.gate.remoteShow(ctx, stream) // without an answer, upstream ends the pull by its mark
	}

	if latest.ID != "" {
		next := nextShow{Stream: stream, Show: latest.ID, Within: renewalTime}
		_, _ = r.answerNextShow(ctx, next) // never fails

		viewers = slices.DeleteFunc(viewers, func(e *sessions.Entry) bool { return r.needsRenewal(e, next.Show) }) // they have ended
	}

	mark := access.PullMark{Edge: access.EdgeMark(r.config.Group.Self().ID)}
	for _, e := range viewers {
		start := show.Parse(e.Permit().Show()).ID.Start()
		if r.gate.upstream != nil || start != show.ID("").Start() { // else upstream may not have told
			mark.Start = min(cmp.Or(mark.Start, start), start)
		}
	}

	return mark.AddTo(query)
}
