// Package access decides by configured rules and by stream keys which clients may publish and play: by
// network, by a key, or by a signed address that expires. docs/reference/access.md describes them for operators.
package access

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
)

// Config holds the rules. The zero value admits all clients.
type Config struct {
	// The first rule that fits the stream and the client decides. If none fits, the client is
	// refused, unless the list is empty.
	Publish, Play []Rule
	// Reconnect is how long after its session a client may still use an expired address.
	Reconnect time.Duration
	// Public has patterns for the paths of files that all clients may get.
	Public []string
}

// The directions, as signatures and errors name them.
const (
	publishing = "publish"
	playing    = "play"
)

// policy is a [Config] that is ready for use. It is immutable.
type policy struct {
	publish, play *ruleList
	reconnect     time.Duration
	public        []string
	apps          []string        // that the rules for playing name
	unmatched     func() []string // see [Config.Unmatched]
}

func newPolicy(config Config) *policy {
	p := &policy{publish: newRuleList(publishing, config.Publish), play: newRuleList(playing, config.Play), reconnect: config.Reconnect}
	p.public = config.Public
	p.apps = appsOf(config.Play)
	p.unmatched = sync.OnceValue(func() []string { return append(p.publish.unmatched(), p.play.unmatched()...) })
	return p
}

func (p *policy) of(publish bool) *ruleList { //nolint:revive // the bool is a direction, not a mode
	if publish {
		return p.publish
	}
	return p.play
}

// Peers connects a guard to the other peers of its cluster. The zero value is for a single peer.
type Peers struct {
	Key   func() [32]byte // shared by all; signs the pulls of edges
	Group *group.Group

	// A single peer has these too. All are optional.
	StreamKeys streamkey.Keys
	PreviewKey func() [32]byte // see [Guard.SignPreview]
	PullQuery  string          // that the operator has set for pulls; it may hold a stream key
	Upstream   Upstream        // of an edge with a token

	// ShowBegan returns the start of a stream's latest show, or zero.
	ShowBegan func(lb.Stream) time.Time
	// HooksDecide reports whether a hook checks viewers.
	HooksDecide func() bool
}

// Guard applies the rules. It is safe for concurrent use, and needs [Guard.Run].
type Guard struct {
	started time.Time
	policy  atomic.Pointer[policy]
	peers   Peers
	visits  *visits
	ring    ring
	search  signerSearch
	tokens  *tokens
	edges   *edgeTokens
}

// New returns a guard.
func New(config Config, peers Peers) *Guard {
	peers.Group = cmp.Or(peers.Group, group.New("", ""))
	g := &Guard{started: time.Now(), peers: peers, visits: newVisits(), search: newSignerSearch(), tokens: newTokens(), edges: newEdgeTokens(peers.StreamKeys)}
	g.Configure(config)

	callVisits.Serve(peers.Group, g.hearVisits)
	callFindVisit.Serve(peers.Group, g.findVisit)
	callHasToken.Serve(peers.Group, g.answerToken)

	return g
}

// Configure replaces the rules. Open sessions continue.
func (g *Guard) Configure(config Config) {
	g.policy.Store(newPolicy(config))
	jobs.Signal(g.visits.changed)
}

// HasRules reports whether publishers, or else players, are checked by rules, by stream keys or by upstream.
func (g *Guard) HasRules(publish bool) bool {
	isGuardedUpstream := g.peers.Upstream != nil && g.peers.Upstream.Guards(publish)

	return isGuardedUpstream || len(g.policy.Load().of(publish).rules) > 0 || g.Keys().HasLocks(publish)
}

// Keys returns the stream keys.
func (g *Guard) Keys() streamkey.Keys { return g.peers.StreamKeys }

// Check returns a grant if the rules and stream keys allow all that the request's [proxy.Spelling] may
// mean. The error wraps [proxy.ErrForbidden], names the rule, and contains no credential.
//
// The link of an HLS segment stands for credentials, so only its client's network counts. In a large
// cluster, an expired address may take a second to check.
func (g *Guard) Check(r proxy.Request) (proxy.Grant, error) {
	if r.Permit.IsComplete() {
		return r.Permit.Grant(), nil
	}

	return g.decide(check{request: r})
}

// Explain is [Guard.Check] for a client that does not connect, so it allows no later reconnect.
func (g *Guard) Explain(r proxy.Request) (proxy.Grant, error) {
	return g.decide(check{request: r, isDryRun: true})
}

// CheckLink is [Guard.Check] for a playlist that another playlist links to. Its link alone is not
// enough, because each playlist gives new links. But it shows that a peer has admitted the viewer,
// which may since have paused or changed networks, so an expired address is valid for longer.
// That does not hold for the guards of a rendition, which is the request's only form: its master has not asked those.
func (g *Guard) CheckLink(r proxy.Request) error {
	_, err := g.GrantLink(r)
	if err != nil || g.peers.Upstream == nil {
		return err
	}

	return g.peers.Upstream.CheckLink(r)
}

// GrantLink is CheckLink by this peer's own rules, with the grant.
func (g *Guard) GrantLink(r proxy.Request) (proxy.Grant, error) {
	c := check{request: r, grace: linkGrace, linkedShow: show.Parse(r.Show).ID.Began()}
	if len(r.Forms) > 0 && g.peers.ShowBegan != nil {
		c.linkedShow = slices.MaxFunc([]time.Time{c.linkedShow, g.peers.ShowBegan(r.Forms[0])}, time.Time.Compare)
	}

	return g.decide(c)
}

const linkGrace = 6 * time.Hour

// decide completes a check and runs it.
func (g *Guard) decide(c check) (proxy.Grant, error) {
	r := c.request
	err := g.checkName(r)
	if err != nil {
		return proxy.Grant{}, fmt.Errorf("%w: %w", proxy.ErrForbidden, err)
	}

	c.grant = proxy.Grant{By: proxy.ByDefault, Stream: r.Stream}
	if r.Permit.IsLink() {
		c.grant.By = proxy.ByLink
	}
	if r.AtEdge != nil {
		c.grant.Edge = r.AtEdge.Token
	}

	maySkipHooks := strings.Contains(r.Query, "sign=") || strings.Contains(r.Query, PullParameter) // a preview, or an edge's pull
	if g.isOpen() && !maySkipHooks {
		return c.grant, nil
	}

	return g.apply(c)
}

// apply is a function of its own, so that a peer without rules and keys allocates no check.
func (g *Guard) apply(c check) (proxy.Grant, error) {
	r := c.request
	c.guard = g
	c.policy = g.policy.Load()
	c.own = identify.Canonical(r.AsWritten())
	c.credentials = credentialsOf(r)
	err := c.run()
	if err != nil {
		return proxy.Grant{}, fmt.Errorf("%w: %w", proxy.ErrForbidden, err)
	}

	if !c.isDryRun {
		for _, proof := range c.expiring {
			g.visits.begin(visitOf(r, proof), c.policy.reconnect)
		}
	}

	return c.grant, nil
}

// isOpen reports whether neither rules nor stream keys guard any stream.
func (g *Guard) isOpen() bool { return !g.HasRules(true) && !g.HasRules(false) }

func directionOf(publish bool) string { return proxy.Request{Publish: publish}.Direction() }
