package edgelink

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edgelink/duplex"
	"srsx/proxy/session/sessions"
)

// syncer keeps an edge up to date over one link.
type syncer struct {
	client *Client
	conn   *duplex.Conn

	checked  map[revocable]bool // since the keys have last changed
	signedAt time.Time
}

func (s *syncer) sync(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	q := s.question()
	a, err := callSync.AskVia(ctx, s.conn.Ask, q)
	if err != nil {
		return err
	}

	c := s.client
	for i, p := range firstOf(a.Watched, len(q.Watched)) {
		c.protections.Add(q.Watched[i], dated[protection]{p, time.Now()})
	}

	if s.checked == nil || !slices.Equal(c.known.Load().VHosts, a.Terms.VHosts) {
		c.config.SetVHosts(a.Terms.VHosts)
	}
	c.known.Store(&knownTerms{a.Terms, time.Now(), true})

	s.noteChecked(&q, &a)
	c.endRevoked(a.Revoked)
	c.endKeyless(&q, &a)
	c.noteDoubts(a.InDoubt)

	return nil
}

func (s *syncer) question() syncQuestion {
	c := s.client
	table := c.config.Sessions()
	open := table.All()
	q := syncQuestion{Sessions: len(open), Streams: table.StreamCount(), IsReplaced: c.isReplaced.Load()}

	grants := make(map[revocable]bool)
	watched := make(map[lb.Stream]bool)
	for _, e := range open {
		if r := revocableOf(e.Grant()); r != (revocable{}) && !s.checked[r] {
			grants[r] = true
		}
		if e.Request.Kind.IsPolled() || (e.IsPull() && e.Request.Protocol == lb.HTTP) {
			watched[e.Request.Stream] = true
		}
	}
	q.Grants = firstOf(slices.Collect(maps.Keys(grants)), maxRemembered)
	q.Keyless = firstOf(table.KeylessStreams(), maxRemembered)
	q.Guarded = firstOf(c.config.Guarded(), maxRemembered)
	q.Watched = slices.Collect(maps.Keys(watched))

	const renewals = 8 // twice as often as upstream renews the visits
	if reconnect := c.known.Load().Reconnect; reconnect > 0 && time.Since(s.signedAt) > reconnect/renewals {
		s.signedAt = time.Now()
		q.Signed = signedAmong(open)
	}

	return q
}

func signedAmong(open []*sessions.Entry) map[string][]netip.Addr {
	signed := make(map[string][]netip.Addr)
	for _, e := range open {
		if e.Grant().By == proxy.BySignature && !e.Request.Publish {
			name := e.Request.Stream.String()
			signed[name] = append(signed[name], e.Request.Client.Addr())
		}
	}

	return signed
}

// noteChecked spares later questions the stream keys that are valid. The token of a preview may be another
// peer's, and end unseen.
func (s *syncer) noteChecked(q *syncQuestion, a *syncAnswer) {
	if a.Recheck || s.checked == nil {
		s.checked = make(map[revocable]bool)
	}

	for _, r := range q.Grants {
		s.checked[r] = r.Token == ""
	}
}

func (c *Client) endRevoked(revoked []revocable) {
	if len(revoked) == 0 {
		return
	}

	for _, r := range revoked {
		c.revoked.Add(r, struct{}{})
	}

	table := c.config.Sessions()
	for _, e := range table.All() {
		if err := c.Recheck(e.Grant()); err != nil {
			table.End(e.ID, err)
		}
	}
}

func (c *Client) endKeyless(q *syncQuestion, a *syncAnswer) {
	locked := make(map[lb.Stream]bool)
	for i, stream := range q.Keyless {
		if _, found := a.Cutoffs[i]; found {
			locked[stream] = true
		}
	}

	if len(locked) > 0 {
		c.config.OnLocked(locked)
	}
}

func (c *Client) noteDoubts(streams []lb.Stream) {
	inDoubt := make(map[lb.Stream]bool)
	for _, stream := range streams {
		inDoubt[stream] = true
	}

	c.inDoubt.Store(&inDoubt)
}

// IsInDoubt reports whether upstream has last said that it cannot tell which show of a stream is on air. Without a
// link, there is no doubt: upstream ends the pull at the next show, and could not check a viewer either.
func (c *Client) IsInDoubt(stream lb.Stream) bool {
	inDoubt := c.inDoubt.Load()

	return inDoubt != nil && (*inDoubt)[stream] && c.Err() == nil
}

func (c *Client) sendLags(ctx context.Context) error {
	streams := c.config.Lagging()
	if len(streams) == 0 {
		return nil
	}

	_, err := callLags.AskVia(ctx, c.send, streams)

	return err
}
