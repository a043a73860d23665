package edgelink

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"srsx/proxy"
)

// sharedVerdict is the first question of a crowd. Its other fields are set before done is closed.
type sharedVerdict struct {
	done    chan struct{}
	verdict verdict
	until   time.Time
}

// Admit asks upstream about a client. If the session starts, the caller must pass Hooked to [Client.Left] at
// its end. Without an answer, the error wraps [proxy.ErrNoDecision].
func (c *Client) Admit(ctx context.Context, id uint64, r proxy.Request) (proxy.Admitted, error) {
	q := admitQuestion{wholeAdmission, subjectOf(&r), visitorOf(&r)}
	q.Visitor.ID = id
	q.Visitor.Players = c.departures.playersOf(r.Stream)
	if r.IsRelayed() {
		q.Step = onlyRules
	}

	v, err := c.decide(ctx, &q)
	if err != nil {
		return proxy.Admitted{}, err
	}

	if len(v.Hooked) > 0 {
		c.departures.expect(r.Stream)
	}

	return proxy.Admitted{Grant: v.Grant, Show: v.Show, Hooked: v.Hooked}, nil
}

// Explain returns the grant that upstream's rules would give a client. It calls no hook.
func (c *Client) Explain(r proxy.Request) (proxy.Grant, error) {
	return c.decideStep(onlyRules, &r)
}

func (c *Client) decideStep(s step, r *proxy.Request) (proxy.Grant, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()

	v, err := c.decide(ctx, &admitQuestion{s, subjectOf(r), visitorOf(r)})

	return v.Grant, err
}

// decide lets the first of a crowd ask for all. The others ask too if its verdict was only for itself.
func (c *Client) decide(ctx context.Context, q *admitQuestion) (verdict, error) {
	if q.Visitor.isTooLong() {
		return verdict{}, errTooLong
	}
	if q.Subject.Publish || c.known.Load().AsksEach || c.Err() != nil {
		return c.askVerdict(ctx, q)
	}

	first, isOwn := c.joinCrowd(digestOf(q.Step, q.Subject))
	if isOwn {
		defer close(first.done)

		v, err := c.askVerdict(ctx, q)
		first.verdict = v
		first.until = time.Now().Add(v.SharedFor)

		return v, err
	}

	select {
	case <-ctx.Done():
		return verdict{}, fmt.Errorf("%w: upstream does not answer in time", proxy.ErrNoDecision)
	case <-first.done:
		if first.verdict.SharedFor > 0 {
			return first.verdict, nil
		}

		return c.askVerdict(ctx, q)
	}
}

// joinCrowd returns the question that is open or still holds. If there is none, the caller must ask.
func (c *Client) joinCrowd(key digest) (first *sharedVerdict, isOwn bool) {
	c.joining.Lock()
	defer c.joining.Unlock()

	first, found := c.shared.Get(key)
	if found && (!isClosed(first.done) || time.Now().Before(first.until)) {
		return first, false
	}

	first = &sharedVerdict{done: make(chan struct{})}
	c.shared.Add(key, first)

	return first, true
}

// askVerdict returns a verdict with a grant, or the zero value and an error.
func (c *Client) askVerdict(ctx context.Context, q *admitQuestion) (verdict, error) {
	v, err := ask(ctx, c, callAdmit, *q)
	if err == nil {
		err = v.err()
	}
	if err != nil {
		return verdict{}, err
	}

	v.Grant.Stream = q.Subject.Stream
	v.Grant.Edge = "" // a token of upstream, which this edge cannot check
	c.protections.Add(q.Subject.Stream, dated[protection]{v.Stream, time.Now()})
	if v.Grant.Token != "" { // unlike a key, a token can come back
		c.revoked.Remove(revocableOf(v.Grant))
	}

	return v, nil
}

func digestOf(parts ...any) digest {
	text, _ := json.Marshal(parts) // cannot fail for the types of this package

	return sha256.Sum256(text)
}
