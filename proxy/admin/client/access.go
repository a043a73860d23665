package client

import (
	"context"
	"net/http"

	"srsx/proxy/apiview"
)

// AccessQuestion describes a client. It is the body of POST /api/v1/access/explain.
type AccessQuestion struct {
	URL     string `json:"url"`               // as the client uses it, or app/name
	From    string `json:"from,omitempty"`    // its IP address; default: one that no rule names
	Publish bool   `json:"publish,omitempty"` // unless the URL tells the direction
}

// AccessDecision says whether the peer's rules and stream keys would admit a client. It holds no secret.
type AccessDecision struct {
	Stream   string        `json:"stream"`
	Publish  bool          `json:"publish"`
	From     string        `json:"from"`
	Admitted bool          `json:"admitted"`
	Reason   string        `json:"reason"`
	Grant    apiview.Grant `json:"grant,omitzero"`
	Hook     bool          `json:"hook"` // a hook must still consent; it has not been called
}

// ExplainAccess says whether the peer would admit a client, and why. It opens no session and calls no hook.
func (c *Client) ExplainAccess(ctx context.Context, question AccessQuestion) (decision AccessDecision, err error) {
	_, err = c.exchange(ctx, http.MethodPost, "/api/v1/access/explain", question, &decision)
	return decision, err
}
