package client

import (
	"context"
	"net/http"

	"srsx/proxy/apiview"
)

// AccessQuestion describes a client. It is the body of POST /api/v1/access/explain.
type AccessQuestion struct {
	URL     string `json:"url"`               // the address as the client uses it, or app/name
	From    string `json:"from,omitempty"`    // the client's IP address; default: one that no rule names
	Publish bool   `json:"publish,omitempty"` // the client publishes; it counts unless the address tells the direction
}

// AccessDecision says whether the peer's rules and stream keys would admit a client. It holds no secret.
type AccessDecision struct {
	Stream   string        `json:"stream"`         // the stream that the address names, as [vhost/]app/name
	Publish  bool          `json:"publish"`        // the client was judged as a publisher; else as a player
	From     string        `json:"from"`           // the IP address that was judged
	Admitted bool          `json:"admitted"`       // the rules and stream keys would admit the client
	Reason   string        `json:"reason"`         // why, for people
	Grant    apiview.Grant `json:"grant,omitzero"` // what would admit it
	Hook     bool          `json:"hook"`           // a hook must still consent; it has not been called
}

// ExplainAccess says whether the peer would admit a client, and why. It opens no session and calls no hook.
func (c *Client) ExplainAccess(ctx context.Context, question AccessQuestion) (decision AccessDecision, err error) {
	_, err = c.exchange(ctx, http.MethodPost, "/api/v1/access/explain", question, &decision)
	return decision, err
}
