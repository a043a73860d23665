// Package gate decides which clients may publish and play, issues their permits, and ends the sessions whose permits
// no longer hold. The packages below it have the rules, the keys, the hooks and the shows.
//
// A viewer of a guarded stream gets media on one of two grounds:
//
//  1. Its credentials are valid now.
//  2. It was admitted to this show, and this peer knows that the show is still on air.
//
// nextshow.go checks the viewers when the next show begins. doubt.go checks them when this peer cannot know.
package gate

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/gate/show"
	"srsx/proxy/ratelimit"
	"srsx/proxy/session/sessions"
)

// Host is the router that a gate serves.
type Host interface {
	Balancer() lb.Balancer
	// Decisive returns nil while this peer reaches the log.
	Decisive() error
	// Refuse counts a refusal, and returns the client's error.
	Refuse(id uint64, req proxy.Request, err error) *proxy.OpenError

	// GraceOf returns how long a stream stays published after its encoder was lost.
	GraceOf(stream lb.Stream) time.Duration
	// HasGrace reports whether this peer waits for such an encoder. EndGrace stops that.
	HasGrace(stream lb.Stream) bool
	EndGrace(stream lb.Stream)
}

// Gate admits clients by the limits, the access rules and the hooks. It is safe for concurrent use, and needs [Gate.Jobs].
type Gate struct {
	config Config
	host   Host
	table  *sessions.Table

	sessions, placements *ratelimit.Limiter
	rules                *access.Guard
	admission            proxy.Admission // may be nil
	upstream             Upstream        // may be nil
	shows                *show.Register  // may be nil
	remote               *show.Remote    // may be nil
	hold                 Hold
	channels             Channels

	members    *show.Members
	watch      *show.Watch
	contact    contact
	publishers sync.Map // of publishersSeen by lb.OriginID; see cutoff.go
	isThawing  atomic.Bool
	renewals   singleflight.Group // by session and show
	reviews    singleflight.Group // by stream
}

// New returns the gate for the sessions in a table, and lets it answer the other peers.
func New(host Host, table *sessions.Table, config Config) *Gate {
	config = config.WithDefaults()
	g := &Gate{
		config: config, host: host, table: table,
		sessions: config.Limits.ForSessions(), placements: config.Limits.ForPlacements(),
		rules: config.Access, admission: config.Admission, upstream: config.Upstream, shows: config.Shows, remote: config.Remote,
		hold: config.Hold, channels: config.Channels, contact: contact{started: time.Now(), check: host.Decisive},
	}

	g.members = show.NewMembers(g.shows, config.Group, ownShows{g})
	g.watch = show.NewWatch(g.unknownShows)

	callNextShow.Handle(config.Group, g.answerNextShow)
	callEndShow.Handle(config.Group, g.answerEndShow)

	return g
}

// Jobs returns the periodic work.
func (g *Gate) Jobs() []jobs.Job {
	all := append(g.showJobs(), g.revokeJob())

	if g.shows != nil {
		all = append(all, g.shows.LogJob())
	}

	if g.config.ServesAlone {
		all = append(all, g.rejoinJob())
	} else if g.config.PublishersAt != nil {
		all = append(all, g.publishersJob())
	}

	return all
}

// SetLimits replaces the limits. Open sessions stay.
func (g *Gate) SetLimits(l ratelimit.Limits) { l.Apply(g.sessions, g.placements) }

// Resolve completes a request. A permit for another stream or direction counts for nothing.
func (g *Gate) Resolve(req proxy.Request) proxy.Request {
	if !req.Permit.IsFor(req.Stream, req.Publish) {
		req.Permit = nil
	}

	return g.describeClient(identify.Resolve(req, g.host.Balancer()))
}

// describeClient returns the request with the viewer's id, and with a user agent that may be logged.
func (g *Gate) describeClient(req proxy.Request) proxy.Request {
	if req.Viewer == "" {
		req.Viewer = g.config.ViewerID.Find(req.Query)
	}

	said := req.UserAgent.String()
	redacted := g.rules.Redact(said)
	if redacted != said {
		req.UserAgent = proxy.NewUserAgent(redacted)
	}

	return req
}

// Authorize checks a request that is served within another session, or needs none. To the limits and hooks it is
// a session that ends at once.
func (g *Gate) Authorize(ctx context.Context, asked proxy.Request) (*proxy.Permit, error) {
	ctx, cancel := context.WithTimeout(ctx, g.config.PlaceTimeout)
	defer cancel()

	id := g.table.NewID()
	req := g.Resolve(asked)

	p := verdict{grant: proxy.Grant{By: proxy.ByPublic, Stream: req.Stream}}
	if g.isPublic(req.File) { // a page has too many parts for the limits on sessions
		return p.permit(&req, asked.Stream), nil
	}

	p, err := g.admit(ctx, id, req)
	if err != nil {
		return nil, g.host.Refuse(id, req, err)
	}

	g.leave(id, req, p, proxy.Usage{})
	if req.File != "" {
		g.consentOf(&req).Use()
	}

	return p.permit(&req, asked.Stream), nil
}

// Inherit gives its permit to a session that the old process has admitted before a hot restart.
func (g *Gate) Inherit(e *sessions.Entry, grant proxy.Grant, admittedTo string) {
	e.SetPermit(mint.New(mint.Terms{Kind: mint.Admitted, Grant: grant, Publish: e.Request.Publish, Show: admittedTo}))
}

// InheritSlot counts such a session towards the limits, until release is called.
func (g *Gate) InheritSlot(client netip.Addr) (release func()) {
	g.sessions.Inherit(client)

	return func() { g.sessions.Release(client) }
}

// amend gives a session a changed copy of its permit.
func amend(e *sessions.Entry, change func(*mint.Terms)) {
	terms := mint.TermsOf(e.Permit())
	change(&terms)

	e.SetPermit(mint.New(terms))
}

// showIn returns the show that a session's permit names.
func showIn(e *sessions.Entry) show.Show { return show.Parse(e.Permit().Show()) }

// successor is the balancer of an old process after a hot restart. That process hears of no further show. The new one
// has a mirror of each of its sessions, and ends them.
type successor interface{ HandedOver() }

func (g *Gate) isHandedOver() bool {
	_, isOld := g.host.Balancer().(successor)

	return isOld
}
