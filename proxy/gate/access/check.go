package access

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

// check is one call of [Guard.Check].
type check struct {
	credentials

	guard    *Guard
	policy   *policy
	request  proxy.Request
	own      lb.Stream     // canonical; the stream that the client wrote
	grace    time.Duration // after an address has expired
	passed   *rule         // the last rule that admitted the client for its own stream
	expiring []string      // the proofs that start or renew a visit, if the client is admitted
	isDryRun bool
	grant    proxy.Grant

	linkedShow time.Time // when that of a linked playlist began, or zero

	streamKey streamkey.Key // that the client shows, if keyErr is nil
	keyErr    error
}

func (c *check) run() error {
	if !c.request.Publish && (c.provesPull(c.own, c.guard.clusterKeys()) || c.applyEdgeProof()) {
		c.grant.By = proxy.ByEdge
		return nil // an edge of this cluster has checked its viewer by the same rules and keys
	}

	err := c.applyPreview()
	if err != nil {
		return err
	}

	c.streamKey, c.keyErr = c.findStreamKey()
	err = c.applyRules()
	if err != nil {
		return err
	}
	return c.applyLocks()
}

// admitBy records a proof of the client. One that can be revoked stays in the grant.
func (c *check) admitBy(basis proxy.Basis, until time.Time) {
	if c.grant.By != proxy.ByStreamKey && !c.isPreview() {
		c.grant.By = basis
		c.grant.Until = until
	}
}

func (c *check) applyRules() error {
	r := c.request
	if r.Unclear != nil {
		return c.allowEverything()
	}
	list := c.policy.of(r.Publish)
	if len(list.rules) == 0 {
		return nil
	}
	ownRule, err := c.allow(list, c.own)
	if err != nil {
		return err
	}

	c.grant.Rule = ownRule.number
	if c.grant.By == proxy.ByDefault {
		c.grant.By = proxy.ByRule
	}

	err = c.allowOthers(list, ownRule)
	if err != nil {
		return fmt.Errorf("an origin may read the request as another stream: %w", err)
	}
	return nil
}

// allowOthers checks all streams besides its own that a plain request may reach.
func (c *check) allowOthers(list *ruleList, ownRule *rule) error {
	defer func(own time.Duration) { c.grace = own }(c.grace)
	c.grace = 0 // see [Guard.CheckLink]

	r := c.request
	streams := []lb.Stream{c.own}
	for _, alias := range append([]lb.Stream{r.Stream}, r.Aliases...) {
		alias = identify.Canonical(alias)
		if alias == c.own {
			continue
		}
		_, err := c.allow(list, alias)
		if err != nil {
			return err
		}
		streams = append(streams, alias)
	}
	for _, form := range r.Forms {
		streams = append(streams, identify.Canonical(form))
	}
	for _, s := range streams {
		forms := []lb.Stream{s}
		if !r.Permit.IsLink() { // they were checked when the viewer got its playlist
			forms = append(forms, list.siblings(s)...)
			for _, host := range r.Unlisted {
				forms = append(forms, lb.Stream{VHost: host, App: s.App, Name: s.Name})
			}
		}
		for _, form := range forms {
			err := c.allowForm(list, ownRule, form)
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// ruleFor returns the rule that decides on a stream for this client, or nil.
func (c *check) ruleFor(list *ruleList, s lb.Stream) *rule {
	return list.find(s, func(r *rule) bool { return r.appliesTo(c.request.Client.Addr()) })
}

// allow checks a stream that needs a permission of its own, and returns its rule.
func (c *check) allow(list *ruleList, s lb.Stream) (*rule, error) {
	if c.isPreview() && s == c.own {
		return &rule{}, nil
	}
	r := c.ruleFor(list, s)
	if r == nil {
		return nil, fmt.Errorf("access: no %s rule is for this stream and network", list.direction)
	}
	if c.request.Permit.IsLink() && s == c.own && !r.Deny {
		return r, nil
	}
	return r, c.pass(list, r, s)
}

// allowForm checks a name that some origins derive from the client's own. The client must pass its
// rule too. But a form is seldom a stream, and if it is one, the gate has made it an alias. So
// the rule does not count if the client's own rule is an exception to it: live/john.doe may have
// a key of its own beside a key for live/*.
func (c *check) allowForm(list *ruleList, ownRule *rule, form lb.Stream) error {
	if form == c.own {
		return nil
	}
	ownPath := c.own.App + "/" + c.own.Name
	formPath := form.App + "/" + form.Name
	ownStem, _ := splitStem(ownPath)
	formStem, _ := splitStem(formPath)
	isFile := c.request.Protocol == lb.HTTP && ownStem != formStem // the request is for a file that may be the form's
	r := c.ruleFor(list, form)
	deniesTheRest := r != nil && r.Deny && len(r.Match) == 0
	if r == nil || r == ownRule || deniesTheRest {
		return nil
	}
	mayBeCovered := isFile || ownRule.selects()
	if mayBeCovered && list.covers(r, c.own) {
		return nil
	}
	err := c.pass(list, r, c.own)
	if err != nil && c.pass(list, r, form) == nil { // an edge may have signed its pull for the form
		return nil
	}
	return err
}

// allowEverything checks a request that may mean any stream. The client must pass each rule for its
// network. A signature or a stream key does not count, because it is for one stream.
func (c *check) allowEverything() error {
	r := c.request
	c.signature = ""
	c.keyErr = errNoStreamKey
	if !c.passesAll(c.policy.of(r.Publish)) {
		return r.Unclear
	}
	return nil
}

func (c *check) passesAll(list *ruleList) bool {
	if len(list.rules) == 0 {
		return true
	}
	if list.direction == playing && c.provesPull(c.own, c.guard.clusterKeys()) {
		return true
	}
	for i := range list.rules {
		r := &list.rules[i]
		if !r.appliesTo(c.request.Client.Addr()) {
			continue
		}
		if c.pass(list, r, c.own) != nil {
			return false
		}
		if len(r.Match) == 0 || r.Match[0].text == "*" {
			return true
		}
	}
	return false // no rule is for the other streams
}

// pass applies one rule. A signature or the proof of a pull must be for the given stream.
func (c *check) pass(list *ruleList, r *rule, signed lb.Stream) error {
	if signed == c.own && (r == c.passed || c.isPreview()) {
		return nil
	}
	err := c.apply(r, signed, list.direction)
	if err != nil && !r.Deny {
		err = c.applyStreamKey(list, r, signed, err)
	}
	if err != nil {
		return fmt.Errorf("access: %s rule %d: %w", list.direction, r.number, err)
	}
	if signed == c.own {
		c.passed = r
	}
	return nil
}

func (c *check) apply(r *rule, stream lb.Stream, direction string) error {
	switch {
	case r.Deny:
		return errors.New("allows no client")
	case !r.needsCredentials():
		return nil
	case c.hasKey(r):
		c.admitBy(proxy.ByRuleKey, time.Time{})
		return nil
	case direction == playing && c.provesPullFor(r, stream):
		c.admitBy(proxy.ByEdge, time.Unix(c.until, 0).UTC())
		return nil
	case c.signature != "" && len(r.Secrets) > 0:
		return c.verify(r.Secrets, stream, direction)
	case len(c.keys) > 0 && len(r.Keys) > 0:
		return errors.New("wrong key")
	case c.pull != "":
		return errors.New("the edge has other keys or secrets, or a wrong clock")
	case len(r.Secrets) == 0:
		return errors.New("the address has no key")
	default:
		return errors.New("the address is not signed")
	}
}

// verify checks a signed address.
func (c *check) verify(secrets []string, stream lb.Stream, direction string) error {
	if !c.isSigned(secrets, stream, direction) {
		other := directionOf(direction == playing)
		if c.isSigned(secrets[:min(len(secrets), cheapSecrets)], stream, other) {
			return errors.New("the address is signed to " + other)
		}
		return errors.New("wrong signature")
	}
	late := time.Since(time.Unix(c.expires, 0))
	switch {
	case c.expires > maxExpires:
		return errors.New("expires must be in seconds, not milliseconds")
	case !c.useExpiring(c.signature, late):
		return fmt.Errorf("the address expired %s ago", late.Round(time.Second))
	}

	c.admitBy(proxy.BySignature, time.Unix(c.expires, 0).UTC())
	return nil
}

// useExpiring reports whether the client may use a verified signature or key ID. late is the time since its
// expiry, and negative before it.
func (c *check) useExpiring(proof string, late time.Duration) bool {
	if c.policy.reconnect <= 0 {
		return late <= c.grace
	}

	if late > 0 && !c.isReconnect(proof, late) {
		return late <= c.grace
	}

	if !slices.Contains(c.expiring, proof) {
		c.expiring = append(c.expiring, proof)
	}

	return true
}

// isReconnect asks other peers only if the answer decides about the client.
func (c *check) isReconnect(proof string, late time.Duration) bool {
	if c.hasShowBegunWithin(late) {
		return false
	}

	key := visitOf(c.request, proof)
	if late <= c.grace {
		return c.guard.visits.left(key) > 0
	}
	return c.guard.hasVisit(key) || c.guard.hasMissedVisit(key)
}

// hasShowBegunWithin reports whether a viewer asks for a show that is younger than age.
func (c *check) hasShowBegunWithin(age time.Duration) bool {
	if time.Since(c.linkedShow) < age {
		return true
	}

	began := c.guard.peers.ShowBegan

	return began != nil && !c.request.Publish && time.Since(began(c.request.Stream)) < age
}
