package routing

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync/atomic"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/panics"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/freeze"
)

// gate admits clients by the limits, the access rules and the hooks, and issues their permits.
type gate struct {
	sessions, placements *ratelimit.Limiter
	rules                *access.Guard
	admission            proxy.Admission // may be nil
	upstream             Upstream        // may be nil
	shows                *show.Register  // may be nil
	remote               *show.Remote    // may be nil
	hold                 Hold
	channels             Channels
	balancer             func() lb.Balancer
	fence                atomic.Pointer[showFence] // usually nil
	outage               atomic.Pointer[showFence] // see outage.go; usually nil
}

// verdict is the result of an admission.
type verdict struct {
	hookedStreams

	grant proxy.Grant
	show  show.Show // from before the checks, so that a show which begins meanwhile is not covered
}

func (v *verdict) permit(req *proxy.Request) *proxy.Permit {
	return proxy.IssuePermit(v.grant, req.Publish, v.show.String())
}

// hookedStreams are those that the hooks have admitted a client to. The hooks also hear of its end.
type hookedStreams struct {
	hooked         []lb.Stream
	hookedUpstream []lb.Stream
}

// admit checks a client for all that its request may mean. After success the caller must call leave.
func (g *gate) admit(ctx context.Context, id uint64, req proxy.Request) (p verdict, err error) {
	if req.Permit.Grant().By == proxy.ByChannel {
		return g.admitChannel(&req)
	}

	freeze.Await()

	err = g.takeSlot(ctx, &req)
	if err != nil {
		return p, err
	}
	defer panics.Unwind(func(error) { g.releaseSlot(&req) })

	p, err = g.decideWithConsent(ctx, id, req)
	if err != nil {
		g.releaseSlot(&req)
	}

	return p, err
}

// decide applies this peer's rules and hooks.
func (g *gate) decide(ctx context.Context, id uint64, req proxy.Request) (p verdict, err error) {
	err = g.hold.Await(ctx)
	if err != nil {
		return p, err
	}

	at := g.showOf(req.Stream)
	asked := req

	req, grant, asksHooks, err := g.applyRules(req, g.rules.Check) //nolint:contextcheck // it waits a second at most
	if err == nil && lacksMark(&req, grant) && g.audience(req.Stream) != access.Everyone {
		return p, proxy.ErrEdgeTooOld
	}
	if err == nil && !req.Publish && g.checkPassage(&req) != nil {
		err = g.awaitPassage(ctx, &req)
		if err == nil { // it may be another show by now
			return g.decide(ctx, id, asked)
		}
	}
	if err == nil && g.remote != nil && req.Permit == nil && !req.Publish {
		var named show.Show
		named, err = g.awaitRemoteShow(ctx, &req)
		at = cmp.Or(named, at)
		err = cmp.Or(err, at.ID.CheckExpiry(grant))
	}

	req.Show = at.String()
	if err == nil && asksHooks {
		if req.Permit == nil && g.rules.HasConsent(req, at.ID) { //nolint:contextcheck // it waits a second at most
			req.Permit = proxy.LinkPermit(req.Stream)
		}

		p, err = g.askHooks(ctx, id, g.forHooks(req, grant))
	}

	if p.grant.By == proxy.ByHook && req.Permit == nil {
		g.rules.NoteConsent(req, at.ID)
	}
	if p.grant.By == proxy.ByHook && !grant.IsAuthenticated() {
		grant.By = proxy.ByHook
	}

	hasLostGrant := grant.By == "" && !req.Publish // WebRTC media that has outlived the peer which admitted it
	if hasLostGrant && g.audience(req.Stream) == access.Everyone {
		grant.By = proxy.ByDefault // so that a later lock finds it
	}

	p.grant = grant
	p.show = at

	return p, withRemedy(&req, err)
}

// lacksMark reports whether a request is the pull of an edge with a token, and should have an [access.PullMark] but has none.
func lacksMark(req *proxy.Request, grant proxy.Grant) bool {
	isPullByToken := grant.By == proxy.ByEdge && grant.Edge != "" && req.AtEdge == nil
	isNewStream := req.Permit == nil && !req.Kind.IsPolled() && req.File == ""

	return isPullByToken && isNewStream && access.PullMarkOf(req.Query).Edge == ""
}

// applyRules widens a request to all that it may mean, and checks that. asksHooks means that those come next.
func (g *gate) applyRules(req proxy.Request, check func(proxy.Request) (proxy.Grant, error)) (_ proxy.Request, grant proxy.Grant, asksHooks bool, err error) {
	if g.isPublic(req.File) {
		return req, proxy.Grant{By: proxy.ByPublic, Stream: req.Stream}, false, nil
	}

	mayShowStream := true
	if g.guards(req.Publish) {
		req, mayShowStream, err = g.addOwners(req)
		req = g.addStreamsInUse(req)
	}

	if err == nil {
		grant, err = check(req)
	}
	if err == nil {
		err = g.channels.CheckPublisher(req)
	}

	return req, grant, mayShowStream && g.needsHooks(&req, grant), err
}

// showOf returns the show that a viewer is admitted to now. It is zero for a stream that is open to all.
func (g *gate) showOf(stream lb.Stream) show.Show {
	if !g.guards(false) || g.audience(stream) == access.Everyone {
		return show.Show{}
	}

	latest := g.shows.Latest(stream)
	latest.IsOver = !g.isPublished(stream) || g.shows.IsClosed(stream)

	return latest
}

func (g *gate) needsHooks(req *proxy.Request, grant proxy.Grant) bool {
	isOnlyPreview := grant.By == proxy.ByPreview && len(req.Aliases) == 0
	isEdgesPull := grant.By == proxy.ByEdge && grant.Edge != "" && req.AtEdge == nil // the hooks hear of its viewers

	return g.admission != nil && !isOnlyPreview && !isEdgesPull
}

func (g *gate) leave(id uint64, req proxy.Request, p verdict, used proxy.Usage) {
	g.reportEnd(id, req, p, used)
	g.releaseSlot(&req)
}

// reportEnd tells the hooks that have admitted a client, here and upstream.
func (g *gate) reportEnd(id uint64, req proxy.Request, p verdict, used proxy.Usage) {
	g.notifyHooks(id, g.forHooks(req, p.grant), p.hooked, used)
	if g.upstream != nil {
		g.upstream.Left(id, g.forHooks(req, p.grant), p.hookedUpstream, used)
	}
}

// takeSlot enforces the limits on sessions. After success the caller must call releaseSlot.
func (g *gate) takeSlot(ctx context.Context, req *proxy.Request) error {
	isFirst := false
	err := req.Slot.Enter(func() error {
		isFirst = true
		return g.sessions.Acquire(ctx, req.Client.Addr())
	})
	if err != nil || isFirst || req.Permit != nil || !g.guards(req.Publish) {
		return err
	}
	err = g.sessions.Wait(ctx, req.Client.Addr()) // a shared slot is no way to try tokens faster
	if err != nil {
		g.releaseSlot(req)
	}
	return err
}

func (g *gate) releaseSlot(req *proxy.Request) {
	wasLast := req.Slot.Leave()
	if wasLast {
		g.sessions.Release(req.Client.Addr())
	}
}

// forHooks returns a request with the ID of its stream key in place of the secret.
func (g *gate) forHooks(req proxy.Request, grant proxy.Grant) proxy.Request {
	req.KeyID = grant.KeyID
	req.Query = streamkey.RemoveAll(g.rules.Keys().Remove(req.Query))
	req.TcURL = streamkey.RemoveAll(req.TcURL)
	req.Page = streamkey.RemoveAll(req.Page)
	return req
}

// guards reports whether rules or hooks check publishers, or else players.
func (g *gate) guards(publish bool) bool {
	hooksDecide := g.admission != nil && g.admission.Decides(publish)
	reservesNames := publish && g.channels.HasChannels()
	hasPrivateMedia := !publish && (g.shows.HasShows() || g.rules.Keys().HasOpened()) // it outlasts its guard

	return hooksDecide || reservesNames || hasPrivateMedia || g.rules.HasRules(publish) || g.hold.Held() != nil
}

// addStreamsInUse adds what the placements say about a request whose own stream is not published.
// A form that is placed is a real stream, so it becomes an alias.
func (g *gate) addStreamsInUse(req proxy.Request) proxy.Request {
	own := req.AsWritten()
	own.Name = identify.TrimMediaExt(own.Name)
	isReturning := req.Publish && g.isPublished(req.Stream)
	if req.Kind == proxy.KindPull || isReturning || g.isPublished(own) {
		return req
	}
	req.Aliases = slices.Clip(req.Aliases)
	for _, form := range req.Forms {
		if identify.Canonical(form) != identify.Canonical(own) && !g.isNew(form) {
			req.Aliases = append(req.Aliases, form)
		}
	}
	if req.Permit == nil {
		req.Forms = slices.Concat(req.Forms, g.publishedSiblings(own))
	}
	return req
}

// publishedSiblings returns streams that an origin may have shortened to the same name as s, such as
// cam.1 and cam.x/y for cam. Rules find most of them by their patterns, but hooks have none.
func (g *gate) publishedSiblings(s lb.Stream) (found []lb.Stream) {
	const maxSiblings = 16 // of each kind
	stem, _, _ := strings.Cut(s.Name, ".")
	byName := lb.Stream{VHost: s.VHost, App: s.App, Name: stem + "."}
	byApp := lb.Stream{VHost: s.VHost, App: s.App + "/" + stem + "."}
	for _, prefix := range []string{byName.String(), strings.TrimSuffix(byApp.String(), "/")} {
		page, _ := g.balancer().List(lb.ListQuery{Prefix: prefix, Count: maxSiblings})
		for _, p := range page {
			if p.Publishing {
				found = append(found, p.Stream)
			}
		}
	}
	return found
}

// admitPlacement enforces the placement rates if the request may create a stream.
func (g *gate) admitPlacement(ctx context.Context, req proxy.Request) error {
	if g.isNew(req.Stream) && !isOfChannel(&req) {
		return g.placements.Wait(ctx, req.Client.Addr())
	}
	return nil
}

func (g *gate) isNew(s lb.Stream) bool {
	_, _, placed := g.balancer().Lookup(s)
	return !placed
}

func (g *gate) isPublished(s lb.Stream) bool {
	placement, _, placed := g.balancer().Lookup(s)
	return placed && placement.Publishing
}
