package client

import (
	"context"
	"net/http"
)

const endShowPath = "/api/v1/shows/end"

// EndShowRequest is the body of POST /api/v1/shows/end.
type EndShowRequest struct {
	Stream string `json:"stream"` // app/name or vhost/app/name
}

// EndedShow is its result.
type EndedShow struct {
	HadEncoder bool `json:"had_encoder"` // the show had an encoder, which was disconnected
}

// EndShow ends the show of a stream and disconnects its encoder. Each viewer is checked again for the next show.
func (c *Client) EndShow(ctx context.Context, stream string) (ended EndedShow, err error) {
	_, err = c.exchange(ctx, http.MethodPost, endShowPath, EndShowRequest{Stream: stream}, &ended)
	return ended, err
}
