package admin

import (
	"cmp"
	"context"
	"net/http"
	"net/netip"
	"strings"

	"srsx/proxy"
	"srsx/proxy/admin/jsonapi"
)

const (
	// explainPath takes POST, because the URL may hold a key. It changes nothing, so the role Read is enough.
	explainPath = "/api/v1/access/explain"
	// anyClient is reserved for tests (RFC 2544), so no rule is expected to name it.
	anyClient = "198.18.0.1"
)

// AccessQuestion describes a client. It is the body of POST /api/v1/access/explain.
type AccessQuestion struct {
	URL     string `json:"url"`               // as the client uses it, or app/name
	From    string `json:"from,omitempty"`    // its IP address; default: one that no rule names
	Publish bool   `json:"publish,omitempty"` // unless the URL tells the direction
}

// AccessDecision says whether the peer's rules and stream keys would admit a client. It holds no secret.
type AccessDecision struct {
	Stream   string      `json:"stream"`
	Publish  bool        `json:"publish"`
	From     string      `json:"from"`
	Admitted bool        `json:"admitted"`
	Reason   string      `json:"reason"`
	Grant    proxy.Grant `json:"grant,omitzero"`
	Hook     bool        `json:"hook"` // a hook must still consent; it has not been called
}

func (a *keysAPI) explain(_ *http.Request, question AccessQuestion) (object, error) {
	if strings.TrimSpace(question.URL) == "" {
		return nil, jsonapi.BadField("url", "is missing; it is the address that the client uses, or app/name")
	}

	from, err := netip.ParseAddr(cmp.Or(question.From, anyClient))
	if err != nil {
		return nil, jsonapi.BadField("from", "is not an IP address")
	}

	decision, err := a.rules.Explain(strings.TrimSpace(question.URL), from.Unmap(), question.Publish)
	if err != nil {
		return nil, jsonapi.BadField("url", "is no address of a stream: "+err.Error())
	}
	return jsonapi.WithData(decision), nil
}

// ExplainAccess says whether the peer would admit a client, and why. It opens no session and calls no hook.
func (c *Client) ExplainAccess(ctx context.Context, question AccessQuestion) (decision AccessDecision, err error) {
	_, err = c.exchange(ctx, http.MethodPost, explainPath, question, &decision)
	return decision, err
}
