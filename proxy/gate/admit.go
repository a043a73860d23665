package gate

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/gate/permits"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/panics"
	"srsx/proxy/transport/freeze"
)

// verdict is the result of an admission.
type verdict struct {
	hookedStreams

	grant proxy.Grant
	show  show.Show // from before the checks, so that a show which begins meanwhile is not covered
}

// permit opens all that the gate has checked for a request. asked is its stream before [Gate.Resolve].
func (v *verdict) permit(req *proxy.Request, asked lb.Stream) *proxy.Permit {
	terms := mint.Terms{Kind: mint.Admitted, Grant: v.grant, Aliases: req.Aliases, Publish: req.Publish, Show: v.show.String()}

	for _, name := range [...]lb.Stream{req.Stream, asked, identify.Decoded(asked)} { // the rules go by the decoded name
		if name != v.grant.Stream {
			terms.Aliases = append(slices.Clip(terms.Aliases), name)
		}
	}

	if req.Permit == nil {
		terms.Checked = time.Now()
	}

	return mint.New(terms)
}

// hookedStreams are those that the hooks have admitted a client to. The hooks also hear of its end.
type hookedStreams struct {
	hooked         []lb.Stream
	hookedUpstream []lb.Stream
}

// admit checks a client for all that its request may mean. After success the caller must call leave.
func (g *Gate) admit(ctx context.Context, id uint64, req proxy.Request) (p verdict, err error) {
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
func (g *Gate) decide(ctx context.Context, id uint64, req proxy.Request) (p verdict, err error) {
	err = g.hold.Await(ctx)
	if err != nil {
		return p, err
	}

	at := g.showOf(req.Stream)
	asked := req

	req, grant, asksHooks, err := g.applyRules(req, g.rules.Check) //nolint:contextcheck // it waits a second at most
	if err != nil {
		return p, withRemedy(&req, err)
	}
	if lacksMark(&req, grant) && g.Audience(req.Stream) != access.Everyone {
		return p, proxy.ErrEdgeTooOld
	}

	if !req.Publish && !req.Permit.IsComplete() {
		at, err = g.findGround(ctx, &req, grant, at)
	}
	if errors.Is(err, errAskAgain) {
		return g.decide(ctx, id, asked)
	}
	if err != nil {
		return p, err
	}

	req.Show = at.String()
	if asksHooks {
		if req.Permit == nil && g.rules.HasConsent(req, at.ID) { //nolint:contextcheck // it waits a second at most
			req.Permit = permits.Link(req.Stream)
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
	if hasLostGrant && g.Audience(req.Stream) == access.Everyone {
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
func (g *Gate) applyRules(req proxy.Request, check func(proxy.Request) (proxy.Grant, error)) (_ proxy.Request, grant proxy.Grant, asksHooks bool, err error) {
	if g.isPublic(req.File) {
		return req, proxy.Grant{By: proxy.ByPublic, Stream: req.Stream}, false, nil
	}

	mayShowStream := true
	if g.Guards(req.Publish) {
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
func (g *Gate) showOf(stream lb.Stream) show.Show {
	if !g.Guards(false) || g.Audience(stream) == access.Everyone {
		return show.Show{}
	}

	latest := g.shows.RecordOf(stream)
	latest.IsOver = !g.isPublished(stream) || latest.Phase == show.Closed

	return latest.Show
}

func (g *Gate) needsHooks(req *proxy.Request, grant proxy.Grant) bool {
	isOnlyPreview := grant.By == proxy.ByPreview && len(req.Aliases) == 0
	isEdgesPull := grant.By == proxy.ByEdge && grant.Edge != "" && req.AtEdge == nil // the hooks hear of its viewers

	return g.admission != nil && !isOnlyPreview && !isEdgesPull
}

func (g *Gate) leave(id uint64, req proxy.Request, p verdict, used proxy.Usage) {
	g.reportEnd(id, req, p, used)
	g.releaseSlot(&req)
}

// reportEnd tells the hooks that have admitted a client, here and upstream.
func (g *Gate) reportEnd(id uint64, req proxy.Request, p verdict, used proxy.Usage) {
	g.notifyHooks(id, g.forHooks(req, p.grant), p.hooked, used)
	if g.upstream != nil {
		g.upstream.Left(id, g.forHooks(req, p.grant), p.hookedUpstream, used)
	}
}

// takeSlot enforces the limits on sessions. After success the caller must call releaseSlot.
func (g *Gate) takeSlot(ctx context.Context, req *proxy.Request) error {
	isFirst := false
	err := req.Slot.Enter(func() error {
		isFirst = true
		return g.sessions.Acquire(ctx, req.Client.Addr())
	})
	if err != nil || isFirst || req.Permit != nil || !g.Guards(req.Publish) {
		return err
	}
	err = g.sessions.Wait(ctx, req.Client.Addr()) // a shared slot is no way to try tokens faster
	if err != nil {
		g.releaseSlot(req)
	}
	return err
}

func (g *Gate) releaseSlot(req *proxy.Request) {
	wasLast := req.Slot.Leave()
	if wasLast {
		g.sessions.Release(req.Client.Addr())
	}
}

// forHooks returns a request with the ID of its stream key in place of the secret.
func (g *Gate) forHooks(req proxy.Request, grant proxy.Grant) proxy.Request {
	req.KeyID = grant.KeyID
	req.Query = streamkey.RemoveAll(g.rules.Keys().Remove(req.Query))
	req.TcURL = streamkey.RemoveAll(req.TcURL)
	req.Page = streamkey.RemoveAll(req.Page)
	return req
}

// Guards reports whether rules or hooks check publishers, or else players.
func (g *Gate) Guards(publish bool) bool {
	hooksDecide := g.admission != nil && g.admission.Decides(publish)
	reservesNames := publish && g.channels.HasChannels()
	hasPrivateMedia := !publish && (g.shows.HasShows() || g.rules.Keys().HasOpened()) // it outlasts its guard

	return hooksDecide || reservesNames || hasPrivateMedia || g.rules.HasRules(publish) || g.hold.Held() != nil
}

// addStreamsInUse adds what the placements say about a request whose own stream is not published.
// A form that is placed is a real stream, so it becomes an alias.
func (g *Gate) addStreamsInUse(req proxy.Request) proxy.Request {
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
func (g *Gate) publishedSiblings(s lb.Stream) (found []lb.Stream) {
	const maxSiblings = 16 // of each kind
	stem, _, _ := strings.Cut(s.Name, ".")
	byName := lb.Stream{VHost: s.VHost, App: s.App, Name: stem + "."}
	byApp := lb.Stream{VHost: s.VHost, App: s.App + "/" + stem + "."}
	for _, prefix := range []string{byName.String(), strings.TrimSuffix(byApp.String(), "/")} {
		page, _ := g.host.Balancer().List(lb.ListQuery{Prefix: prefix, Count: maxSiblings})
		for _, p := range page {
			if p.Publishing {
				found = append(found, p.Stream)
			}
		}
	}
	return found
}

// AdmitPlacement enforces the placement rates if the request may create a stream.
func (g *Gate) AdmitPlacement(ctx context.Context, req proxy.Request) error {
	if g.isNew(req.Stream) && !isOfChannel(&req) {
		return g.placements.Wait(ctx, req.Client.Addr())
	}
	return nil
}

func (g *Gate) isNew(s lb.Stream) bool {
	_, _, placed := g.host.Balancer().Lookup(s)
	return !placed
}

func (g *Gate) isPublished(s lb.Stream) bool {
	placement, _, placed := g.host.Balancer().Lookup(s)
	return placed && placement.Publishing
}
