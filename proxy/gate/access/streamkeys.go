package access

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

// Stream keys and rules meet twice. A stream key counts as one of the keys of its stream's rule. And
// a stream that has had a stream key is locked: it needs a key or a signature, whatever its rule says.

var errNoStreamKey = errors.New("the address has no stream key")

func (g *Guard) hasSecret(s lb.Stream) bool {
	s = identify.Decoded(s)
	return g.Keys().Reveals(s.App + "/" + s.Name)
}

// checkName refuses a stream that is named after a secret, since all would then see the secret. A
// protocol that takes a valid secret for a name has replaced it by now.
func (g *Guard) checkName(r proxy.Request) error {
	written := r.AsWritten()
	isRevealed := g.hasSecret(written) || (r.Stream != written && g.hasSecret(r.Stream))
	if !isRevealed {
		return nil
	}

	key, err := g.Keys().Get(cmp.Or(r.KeyID, g.Keys().Show(written.App, written.Name).ID))
	switch {
	case errors.Is(err, streamkey.ErrUnknown):
		return fmt.Errorf("access: %w, or the client has cut or changed it", err)
	case err != nil:
		return fmt.Errorf("access: %w", err)
	case key.Publish != r.Publish:
		return fmt.Errorf("access: stream key %s is to %s", key.ID, directionOf(key.Publish))
	default:
		return fmt.Errorf("access: stream key %s is in the wrong place; use %s?key=KEY", key.ID, key.Stream.Short())
	}
}

func (c *check) findStreamKey() (streamkey.Key, error) {
	r := c.request
	if r.KeyID != "" {
		return c.guard.Keys().Get(r.KeyID)
	}
	if secret := streamkey.Find(identify.Parameter(r.Query, "key") + " " + r.Bearer); secret != "" {
		return c.guard.Keys().Verify(secret)
	}
	return streamkey.Key{}, errNoStreamKey
}

// useStreamKey returns nil if the client's stream key is valid for a stream, and ties the session to it.
func (c *check) useStreamKey(s lb.Stream) error {
	key := c.streamKey
	if c.keyErr == nil && key.Stream.VHost != s.VHost {
		if owner, isLocked := c.guard.Keys().Lock(s, key.Publish); isLocked {
			s.VHost = owner.VHost // an inherited lock takes the keys of the default vhost
		}
	}

	switch {
	case c.keyErr != nil:
		return c.keyErr
	case key.Stream != s || key.Publish != c.request.Publish:
		return fmt.Errorf("stream key %s is to %s %s", key.ID, directionOf(key.Publish), key.Stream.Short())
	case !c.useInTime(key):
		return fmt.Errorf("stream key %s expired %s ago", key.ID, time.Since(key.Expires).Round(time.Second))
	}

	c.admitBy(proxy.ByStreamKey, key.Expires)
	c.grant.KeyID = key.ID
	return nil
}

// useInTime reports whether the client may still use a key. Other clients outlast their key on their
// connection, but an HLS viewer shows it again with each playlist, so it may reconnect as with a signature.
func (c *check) useInTime(key streamkey.Key) bool {
	if key.Expires.IsZero() {
		return true
	}

	late := time.Since(key.Expires)
	if c.request.Kind.IsPolled() && !c.request.Permit.IsLink() {
		return c.useExpiring(key.ID, late)
	}

	return late <= c.grace
}

// applyStreamKey tries the client's stream key on a rule that has refused it. The key counts only for
// the rule of its own stream: that of john.doe must not pass the rule of john.
func (c *check) applyStreamKey(list *ruleList, r *rule, s lb.Stream, refusal error) error {
	if errors.Is(c.keyErr, errNoStreamKey) || c.ruleFor(list, s) != r {
		return refusal
	}
	return c.useStreamKey(s)
}

// applyLocks checks each locked stream that the request may reach.
func (c *check) applyLocks() error {
	r := c.request
	keys := c.guard.Keys()
	if !keys.HasLocks(r.Publish) {
		return nil
	}
	if r.Unclear != nil {
		return r.Unclear
	}
	ownLock, isLocked := keys.Lock(c.own, r.Publish)
	if isLocked {
		err := c.unlockOwn(ownLock)
		if err != nil {
			return fmt.Errorf("access: %w", err)
		}
	}

	c.grace = 0 // see [Guard.CheckLink]
	for _, s := range slices.Concat([]lb.Stream{r.Stream}, r.Aliases, r.Forms) {
		owner, locked := keys.Lock(identify.Canonical(s), r.Publish)
		isChecked := isLocked && owner == ownLock
		if !locked || isChecked {
			continue
		}
		err := c.unlock(owner)
		if err != nil {
			return fmt.Errorf("an origin may read the request as another stream: access: %w", err)
		}
	}
	return nil
}

// unlockOwn is unlock for the stream that the client wrote, for which a link or a preview is enough.
func (c *check) unlockOwn(owner lb.Stream) error {
	err := c.unlock(owner)
	isLinked := c.request.Permit.IsLink() && !errors.Is(err, streamkey.ErrRevoked)
	if isLinked || c.isPreview() {
		return nil
	}
	return err
}

// unlock returns nil if the client has a stream key of a stream, or a key or signature of its rule.
func (c *check) unlock(owner lb.Stream) error {
	err := c.useStreamKey(owner)
	if err == nil {
		return nil
	}
	list := c.policy.of(c.request.Publish)
	r := c.ruleFor(list, owner)
	if r != nil && r.needsCredentials() && c.apply(r, owner, list.direction) == nil {
		return nil
	}
	return err
}

// NeedsStreamKey reports whether a stream is locked for players.
func (g *Guard) NeedsStreamKey(stream lb.Stream) bool {
	_, locked := g.Keys().Lock(identify.Canonical(stream), false)
	return locked || g.protectionUpstream(stream).IsLocked
}

// RefusesAll reports whether the rules admit no client to a stream, not even one with a stream key.
func (g *Guard) RefusesAll(stream lb.Stream, publish bool) bool {
	list := g.policy.Load().of(publish)
	decisive := list.find(stream, func(r *rule) bool { return !r.Deny || len(r.From) == 0 })
	return len(list.rules) > 0 && (decisive == nil || decisive.Deny)
}

// LocksOn returns the streams whose locks a request must pass, perhaps with repeats. An unclear request passes no
// lock of its direction, which the zero stream stands for.
func (v View) LocksOn(r proxy.Request) (owners []lb.Stream) {
	if r.Unclear != nil && v.Keys.HasLocks(r.Publish) {
		return []lb.Stream{{}}
	}

	for _, s := range slices.Concat([]lb.Stream{r.AsWritten(), r.Stream}, r.Aliases, r.Forms) {
		if owner, isLocked := v.Keys.Lock(identify.Canonical(s), r.Publish); isLocked {
			owners = append(owners, owner)
		}
	}

	return owners
}
