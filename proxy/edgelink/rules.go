package edgelink

import (
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/streamkey"
)

var _ access.Upstream = (*Client)(nil)

type protection = access.Protection

var errUnchecked = fmt.Errorf("%w: upstream has been away for %s, and the key may be revoked", proxy.ErrNoDecision, maxUnchecked)

// Guards implements [access.Upstream].
func (c *Client) Guards(publish bool) bool { //nolint:revive // publish is the direction
	if publish {
		return c.known.Load().GuardsPublish
	}

	return c.known.Load().GuardsPlay
}

// Protection implements [access.Upstream]. A stream that has no viewers here counts as fully protected.
func (c *Client) Protection(stream lb.Stream) access.Protection {
	known := c.known.Load()
	p, found := c.protections.Get(stream)

	switch {
	case found && known.at.Sub(p.at) < syncTimeout:
		return p.value
	case known.GuardsPlay:
		return protection{Audience: access.SomeNetworks, IsLocked: true}
	default:
		return protection{}
	}
}

// PublicPaths implements [access.Upstream].
func (c *Client) PublicPaths() []string { return c.known.Load().Public }

// CheckLink implements [access.Upstream]. While upstream is away, a viewer keeps its last verdict.
func (c *Client) CheckLink(r proxy.Request) error {
	if !c.Guards(false) {
		return nil
	}

	key := digestOf(subjectOf(&r), r.Client.Addr(), access.CredentialsIn(r.Query), c.Protection(r.Stream), r.Show)
	last, found := c.playlists.Get(key)
	holds := found && c.Recheck(last.value) == nil
	isAway := c.status.Load().conn == nil
	if holds && (isAway || time.Since(last.at) < playlistFor) {
		return nil
	}

	grant, err := c.decideStep(playlistLink, &r)

	switch {
	case err == nil:
		c.playlists.Add(key, dated[proxy.Grant]{grant, time.Now()})
	case holds && errors.Is(err, proxy.ErrNoDecision):
		return nil
	default:
		c.playlists.Remove(key)
	}

	return err
}

// Recheck implements [access.Upstream].
func (c *Client) Recheck(grant proxy.Grant) error {
	r := revocableOf(grant)

	switch {
	case r == revocable{}:
		return nil
	case time.Since(c.known.Load().at) > maxUnchecked:
		return errUnchecked
	case !c.revoked.Contains(r):
		return nil
	case r.KeyID != "":
		return proxy.ErrRevoked
	default:
		return proxy.ErrTokenRemoved
	}
}

// Token implements [access.Upstream].
func (c *Client) Token() string { return c.config.Token }

// Now implements [access.Upstream].
func (c *Client) Now() time.Time {
	known := c.known.Load()

	return known.Now.Add(time.Since(known.at))
}

// FindKey returns the stream and the direction of a stream key, or the zero value.
func (c *Client) FindKey(secret string) streamkey.Key {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()

	found, _ := ask(ctx, c, callKey, secret) // the admission that follows reports the error

	return streamkey.Key{Stream: found.Stream, Publish: found.Publish}
}
