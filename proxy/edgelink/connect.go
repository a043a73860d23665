package edgelink

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/edgelink/duplex"
	"srsx/proxy/transport/uplink"
)

// connect tries each upstream, and returns nil after a link has served and ended.
func (c *Client) connect(ctx context.Context) error {
	var failures []error
	for _, upstream := range c.candidates() {
		conn, err := c.dial(ctx, upstream.Origin, webSocket)
		if err == nil {
			err = c.serve(ctx, upstream.Origin, duplex.New(conn, bufio.NewReader(conn), maxSilence))
		}
		if err == nil || ctx.Err() != nil {
			return nil //nolint:nilerr // the end of the process is no failure
		}

		failures = append(failures, fmt.Errorf("upstream %s: %w", addressOf(upstream.Origin), err))
	}

	err := joinFailures(failures)
	c.noteFailure(ctx, err)

	return err
}

// upstreams returns the configured ones. A registered origin must not get the token.
func (c *Client) upstreams() []lb.OriginStatus {
	return slices.DeleteFunc(slices.Clone(c.config.Upstreams()), func(o lb.OriginStatus) bool { return !o.Static || len(o.Endpoints.API) == 0 })
}

// candidates returns the upstreams in random order, with those last that are down or have just failed.
func (c *Client) candidates() []lb.OriginStatus {
	all := c.upstreams()
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })

	rank := func(o lb.OriginStatus) int {
		switch {
		case o.State == lb.Down:
			return 2
		case o.ID == c.lastLost:
			return 1
		default:
			return 0
		}
	}
	slices.SortStableFunc(all, func(a, b lb.OriginStatus) int { return rank(a) - rank(b) })

	return all
}

// addressOf tells apart the upstreams that share a name in DNS.
func addressOf(upstream lb.Origin) string { return uplink.Address(upstream.Endpoints.API[0]) }

// serve uses a link until it ends. It fails only if upstream has never sent its terms.
func (c *Client) serve(ctx context.Context, upstream lb.Origin, conn *duplex.Conn) error {
	linked, end := context.WithCancelCause(ctx)
	defer end(nil)

	s := &syncer{client: c, conn: conn}
	stop := jobs.Start(linked, c.verifyJob(upstream.ID), jobs.Job{Name: "edgelink.sync", AtStart: true, Every: syncInterval, Do: func(ctx context.Context) error {
		err := s.sync(ctx)
		if err != nil {
			end(err)
		} else if c.Err() != nil {
			c.setStatus(conn, nil)
			c.config.Log.InfoContext(ctx, "linked to upstream", "upstream", addressOf(upstream))
		}

		return err
	}})

	allowed := c.config.Group.Offering(group.Sessions, group.Kick, group.Traffic, group.Rates, group.Health, group.NextShow)
	err := conn.Run(linked, allowed.AnswerWithin)
	stop()
	if c.Err() != nil {
		return err
	}

	c.lastLost = upstream.ID
	c.setStatus(nil, fmt.Errorf("upstream %s: the link has ended: %w", addressOf(upstream), err))
	if ctx.Err() == nil {
		c.config.Log.InfoContext(ctx, "link to upstream ended", "upstream", addressOf(upstream), "reason", err)
	}

	return nil
}

// noteFailure logs a new cause. If all upstreams refuse the token, it ends all sessions.
func (c *Client) noteFailure(ctx context.Context, err error) {
	before := c.Err()
	c.setStatus(nil, err)

	if before.Error() != err.Error() {
		c.config.Log.WarnContext(ctx, "no link to upstream, new clients are refused", "err", err)
	}

	if errors.Is(err, errWrongToken) {
		table := c.config.Sessions()
		for _, e := range table.All() {
			table.End(e.ID, proxy.ErrEdgeRemoved)
		}
	}
}

// joinFailures returns one line, which does not depend on the order of the attempts. It matches errWrongToken only
// if all upstreams have refused: one that is away may have the token.
func joinFailures(failures []error) error {
	if len(failures) == 0 {
		return errors.New("no upstream has an api port, or its name has no address")
	}

	slices.SortFunc(failures, func(a, b error) int { return cmp.Compare(a.Error(), b.Error()) })

	all := failures[0]
	for _, err := range failures[1:] {
		all = fmt.Errorf("%w; %w", all, err)
	}

	isAway := func(err error) bool { return !isRefusal(err) }
	if slices.ContainsFunc(failures, isAway) {
		return errors.New(all.Error())
	}

	return all
}
