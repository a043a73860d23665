package admin

import (
	"net/http"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
)

func (a *keysAPI) endShow(r *http.Request, request client.EndShowRequest) (object, error) {
	stream, err := lb.ParseStream(request.Stream)
	if err != nil {
		return nil, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
	}

	jsonapi.AuditDetail(r, "stream", stream.Short())

	hadEncoder, gaps, err := a.rules.EndShow(r.Context(), stream)
	if err != nil {
		return nil, err
	}

	if len(gaps.Silent) > 0 {
		jsonapi.Warn(r, "an encoder at these peers stays connected, because they are silent: "+strings.Join(gaps.Silent, ", "))
	}

	return jsonapi.WithData(client.EndedShow{HadEncoder: hadEncoder}), nil
}
