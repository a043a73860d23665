package admin

import (
	"context"
	"net/http"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
)

const endShowPath = "/api/v1/shows/end"

// EndShowRequest is the body of POST /api/v1/shows/end.
type EndShowRequest struct {
	Stream string `json:"stream"` // app/name or vhost/app/name
}

// EndedShow is its result.
type EndedShow struct {
	HadEncoder bool `json:"had_encoder"` // it was disconnected
}

func (a *keysAPI) endShow(r *http.Request, request EndShowRequest) (object, error) {
	stream, err := lb.ParseStream(request.Stream)
	if err != nil {
		return nil, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
	}

	jsonapi.AuditDetail(r, "stream", stream.Short())
	err = checkScope(r, stream.Short())
	if err != nil {
		return nil, err
	}

	hadEncoder, gaps, err := a.rules.EndShow(r.Context(), stream)
	if err != nil {
		return nil, err
	}

	if missing := gaps.All(); len(missing) > 0 {
		jsonapi.Warn(r, "an encoder at these peers stays connected, because they are silent or too old: "+strings.Join(missing, ", "))
	}

	return jsonapi.WithData(EndedShow{HadEncoder: hadEncoder}), nil
}

// EndShow ends the show of a stream and disconnects its encoder. Each viewer is checked again for the next show.
func (c *Client) EndShow(ctx context.Context, stream string) (ended EndedShow, err error) {
	_, err = c.exchange(ctx, http.MethodPost, endShowPath, EndShowRequest{Stream: stream}, &ended)
	return ended, err
}
