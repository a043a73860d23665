package edgelink

import (
	"context"
	"errors"
	"sync"

	"srsx/lb"
	"srsx/lb/jobs"
)

// Media goes to any upstream, not only to the linked one. An upstream that does not take the token would refuse
// pulls, and not know the addresses of publishers. It therefore fails its probes, and goes down.

// Refusal returns why an upstream does not take the token, or nil. It does not block.
func (c *Client) Refusal(upstream lb.OriginID) error {
	stored, _ := c.refusals.Load(upstream)
	err, _ := stored.(error)

	return err
}

// verifyJob tries the token at all upstreams but the linked one.
func (c *Client) verifyJob(linked lb.OriginID) jobs.Job {
	verifyAll := func(ctx context.Context) {
		c.refusals.Delete(linked)

		var verifying sync.WaitGroup
		for _, upstream := range c.upstreams() {
			if upstream.ID != linked {
				verifying.Go(func() { c.verify(ctx, upstream.Origin) })
			}
		}
		verifying.Wait()
	}

	return jobs.Job{Name: "edgelink.verify", AtStart: true, Every: verifyInterval, Do: jobs.Func(verifyAll)}
}

// verify keeps the last result while an upstream does not answer.
func (c *Client) verify(ctx context.Context, upstream lb.Origin) {
	conn, err := c.dial(ctx, upstream, onlyVerify)
	if err == nil {
		_ = conn.Close()
		c.refusals.Delete(upstream.ID)
	}

	if isRefusal(err) {
		c.refusals.Store(upstream.ID, err)
		c.config.Suspect(upstream.ID, errors.New("check of the token"))
	}
}

func isRefusal(err error) bool { return errors.Is(err, errWrongToken) || errors.Is(err, errNoHub) }
