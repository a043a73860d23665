// Package access decides by configured rules which clients may publish and play: by network, by a
// key in the URL, or by a signed address that expires. docs/access.md describes them for operators.
package access

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/identify"
)

// Config holds the rules. The zero value admits all clients.
type Config struct {
	// The first rule that fits the stream and the client decides. If none fits, the client is
	// refused, unless the list is empty.
	Publish, Play []Rule
	// Reconnect is how long after its session a client may still use an expired address.
	Reconnect time.Duration
}

// The directions, as signatures and errors name them.
const (
	publishing = "publish"
	playing    = "play"
)

func (c *Config) rules(direction string) []Rule {
	if direction == publishing {
		return c.Publish
	}
	return c.Play
}

// Peers connects a guard to the other peers of its cluster. The zero value is for a single peer.
type Peers struct {
	Key func() [32]byte // shared by all; signs the pulls of edges
	// Ask sends a message to [Guard.Answer] of each.
	Ask func(ctx context.Context, message []byte) iter.Seq2[string, []byte]

	// Keepers returns the ids of the live peers with this one, or nil if one of them runs a release
	// that expects all visits. Optional, together with AskOne.
	Keepers func() []string
	// AskOne is Ask for one of the keepers. It returns nil after a failure, or when ctx ends.
	AskOne func(ctx context.Context, id string, message []byte) []byte
}

// Guard applies the rules. It is safe for concurrent use, and needs [Guard.Run].
type Guard struct {
	config atomic.Pointer[Config]
	peers  Peers
	visits *visits
	ring   ring
}

// New returns a guard.
func New(config Config, peers Peers) *Guard {
	g := &Guard{peers: peers, visits: newVisits()}
	g.Configure(config)
	return g
}

// Configure replaces the rules. Open sessions continue.
func (g *Guard) Configure(config Config) {
	g.config.Store(&config)
	g.visits.wake()
}

// HasRules reports whether publishers, or else players, are checked.
func (g *Guard) HasRules(publish bool) bool {
	return len(g.config.Load().rules(directionOf(publish))) > 0
}

// Check returns nil if the rules allow every stream and direction that an origin may read the
// request as. Its error wraps [proxy.ErrForbidden], names the rule, and contains no credential.
//
// The link of an HLS segment stands for credentials, so only its client's network counts. In a large
// cluster, an expired address may take a second to check.
func (g *Guard) Check(r proxy.Request) error {
	if r.Admitted && r.Kind != "hls" {
		return nil
	}
	return g.check(r, 0)
}

// CheckLink is [Guard.Check] for a playlist that another playlist links to. Its link alone is not
// enough, because each playlist gives new links. But it shows that a peer has admitted the viewer,
// which may since have paused or changed networks, so an expired address is valid for longer.
func (g *Guard) CheckLink(r proxy.Request) error { return g.check(r, linkGrace) }

const linkGrace = 6 * time.Hour

func (g *Guard) check(r proxy.Request, grace time.Duration) error {
	config := g.config.Load()
	if len(config.Publish)+len(config.Play) == 0 {
		return nil
	}
	c := check{guard: g, config: config, request: r, credentials: credentialsOf(r), grace: grace}
	for i, stream := range streamsOf(r) {
		err := c.allow(stream, r.Direction())
		if err == nil && r.MayPlay {
			err = c.allow(stream, playing)
		}
		if err != nil && i > 0 {
			return fmt.Errorf("%w: an origin may read the request as another stream: %w", proxy.ErrForbidden, err)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", proxy.ErrForbidden, err)
		}
	}
	if c.usedSignature && config.Reconnect > 0 {
		g.visits.begin(visitOf(r, c.signature), config.Reconnect)
	}
	return nil
}

// streamsOf returns the streams that a request may reach, except for those of [byStem].
func streamsOf(r proxy.Request) []lb.Stream {
	streams := []lb.Stream{canonical(r.Stream)}
	for _, alias := range r.Aliases {
		streams = append(streams, canonical(alias))
	}
	for _, alias := range identify.PossibleAliases(r) {
		if alias.App != r.Stream.App && (r.Protocol == lb.RTMP || r.Protocol == lb.RTC) { // room?x=/cam
			streams = append(streams, canonical(alias))
		}
	}
	return streams
}

// canonical returns the name that rules and signatures use: without escapes and media extension.
func canonical(s lb.Stream) lb.Stream {
	s.App, s.Name = identify.Unescape(s.App), identify.TrimMediaExt(identify.Unescape(s.Name))
	return s
}

// check is one call of [Guard.Check].
type check struct {
	credentials

	guard         *Guard
	config        *Config
	request       proxy.Request
	grace         time.Duration // after an address has expired
	usedSignature bool
}

func (c *check) allow(stream lb.Stream, direction string) error {
	rules := c.config.rules(direction)
	if len(rules) == 0 || direction == playing && c.provesPull(stream, c.guard.clusterKeys()) {
		return nil
	}
	for _, how := range []reading{literally, byStem} {
		at := slices.IndexFunc(rules, func(r Rule) bool { return r.appliesTo(c.request.Client.Addr()) && r.covers(stream, how) })
		if at < 0 {
			return fmt.Errorf("access: no %s rule is for this stream and network", direction)
		}
		if err := c.apply(rules[at], stream, direction); err != nil {
			return fmt.Errorf("access: %s rule %d: %w", direction, at+1, err)
		}
	}
	return nil
}

func (c *check) apply(rule Rule, stream lb.Stream, direction string) error {
	switch {
	case rule.Deny:
		return errors.New("allows no client")
	case len(rule.Keys)+len(rule.Secrets) == 0, c.request.Admitted, c.hasKey(rule.Keys):
		return nil
	case direction == playing && (c.provesPull(stream, rule.Secrets) || c.provesPull(stream, rule.Keys)):
		return nil
	case c.signature != "" && len(rule.Secrets) > 0:
		return c.verify(rule.Secrets, stream, direction)
	case len(c.keys) > 0 && len(rule.Keys) > 0:
		return errors.New("wrong key")
	case c.pull != "":
		return errors.New("the edge has other keys or secrets, or a wrong clock")
	case len(rule.Secrets) == 0:
		return errors.New("the address has no key")
	default:
		return errors.New("the address is not signed")
	}
}

// verify checks a signed address.
func (c *check) verify(secrets []string, stream lb.Stream, direction string) error {
	if !c.isSigned(secrets, stream, direction) {
		if other := directionOf(direction == playing); c.isSigned(secrets, stream, other) {
			return errors.New("the address is signed to " + other)
		}
		return errors.New("wrong signature")
	}
	late := time.Since(time.Unix(c.expires, 0))
	switch {
	case c.expires > maxExpires:
		return errors.New("expires must be in seconds, not milliseconds")
	case late <= 0, c.config.Reconnect > 0 && c.isReconnect(late):
		c.usedSignature = true
	case late > c.grace:
		return fmt.Errorf("the address expired %s ago", late.Round(time.Second))
	}
	return nil
}

// isReconnect asks other peers only if the answer decides about the client.
func (c *check) isReconnect(late time.Duration) bool {
	key := visitOf(c.request, c.signature)
	if late <= c.grace {
		return c.guard.visits.left(key) > 0
	}
	return c.guard.hasVisit(key)
}

func directionOf(publish bool) string { return proxy.Request{Publish: publish}.Direction() }
