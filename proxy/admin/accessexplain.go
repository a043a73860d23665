package admin

import (
	"cmp"
	"net/http"
	"net/netip"
	"strings"

	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
)

const (
	// explainPath takes POST, because the URL may hold a key. It changes nothing, so the role Read is enough.
	explainPath = "/api/v1/access/explain"
	// anyClient is reserved for tests (RFC 2544), so no rule is expected to name it.
	anyClient = "198.18.0.1"
)

func (a *keysAPI) explain(_ *http.Request, question client.AccessQuestion) (object, error) {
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
