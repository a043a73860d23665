package gate

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/session/sessions"
)

// Client is a session that the gate has admitted.
type Client struct {
	gate   *Gate
	entry  *sessions.Entry
	hooked hookedStreams

	// Of an encoder; see [Client.AwaitTurn].
	isContested  bool
	mayBegin     bool
	hasBegunShow bool
}

// Admit checks a new session, and gives it its permit. Its request is from [Gate.Resolve], and asked is its stream
// before that. After success the caller must call [Client.Leave].
func (g *Gate) Admit(ctx context.Context, e *sessions.Entry, asked lb.Stream) (Client, error) {
	admitted, err := g.admit(ctx, e.ID, e.Request)
	if err != nil {
		return Client{}, err
	}

	e.SetPermit(admitted.permit(&e.Request, asked))

	return Client{gate: g, entry: e, hooked: admitted.hookedStreams}, nil
}

// JoinOwnShow is for a viewer that has started a channel on demand. That show has begun for this very viewer.
func (c *Client) JoinOwnShow() {
	amend(c.entry, func(t *mint.Terms) { t.Show = c.gate.showOf(c.entry.Request.Stream).String() })
}

// Follow is for a session that has just entered the table. It ends the session if a lock, a revocation or a show has
// come since its admission.
func (c *Client) Follow(ctx context.Context) {
	c.gate.applyLocks(c.entry)   //nolint:contextcheck // it waits a second at most
	c.gate.endIfRevoked(c.entry) //nolint:contextcheck // it waits a second at most
	c.gate.renewNew(ctx, c.entry)
}

// Leave tells the hooks, and frees the client's place within the limits. neverPublished means that no stream ends with
// this publisher.
func (c *Client) Leave(used proxy.Usage, neverPublished bool) {
	c.settleConsent()

	req := c.entry.Request
	req.NeverPublished = neverPublished
	c.gate.leave(c.entry.ID, req, verdict{hookedStreams: c.hooked, grant: c.entry.Grant()}, used)
}
