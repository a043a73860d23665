package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// keysPath is the path of the stream keys.
const keysPath = "/api/v1/keys"

// KeyRequest is the body of POST /api/v1/keys.
type KeyRequest struct {
	Stream string `json:"stream"`         // app/name or vhost/app/name
	Play   bool   `json:"play,omitempty"` // the key is for players; else for a publisher
	For    string `json:"for,omitempty"`  // a duration such as 12h or 30d; empty: until it is revoked
	Note   string `json:"note,omitempty"` // your own text: one line of up to 256 bytes
	Host   string `json:"host,omitempty"` // the host in the addresses; default: the peer's
}

// StreamKey describes a stream key, without its secret.
type StreamKey struct {
	ID      string    `json:"id"`               // the key's id, which is no secret
	Stream  string    `json:"stream"`           // vhost/app/name, with percent escapes
	Display string    `json:"display"`          // the stream's name for people, without the default vhost
	Play    bool      `json:"play"`             // the key is for players; else for a publisher
	Created time.Time `json:"created"`          // when it was made
	Expires time.Time `json:"expires,omitzero"` // when it stops admitting clients; absent: never
	Expired bool      `json:"expired"`          // the time Expires has passed
	Note    string    `json:"note"`             // the text that was given with it
}

// CreatedKey is a new stream key. No later call returns its secret.
type CreatedKey struct {
	StreamKey

	Secret    string    `json:"secret"`           // the whole of an encoder's field "stream key"
	Server    string    `json:"server,omitempty"` // for an encoder's field "server"; empty if RTMP is off
	Addresses []Address `json:"addresses"`        // complete addresses with the secret
	// Public has the addresses of viewers, without a secret. It is empty for a key to play.
	Public []Address `json:"public,omitempty"`
	// Closes says which clients the first key of a stream keeps out.
	Closes []string `json:"closes,omitempty"`
}

// Address is a signed address for one protocol.
type Address struct {
	Kind string `json:"kind"` // the protocol that it is for
	URL  string `json:"url"`  // the complete address
}

// KeyQuery selects a page of stream keys. The zero value selects the first 1000.
type KeyQuery struct {
	Stream       string // only the keys of this stream
	Prefix       string // or of the streams that start with this
	Start, Count int
	Note         string // only the keys with exactly this note
}

// ErrNoteIgnored means that a peer has answered a query by note with other keys.
var ErrNoteIgnored = errors.New("this peer's release cannot list keys by their note; upgrade it")

// CreateKey creates a stream key. The warnings name peers that do not have it yet, and rules that
// would refuse its holder.
func (c *Client) CreateKey(ctx context.Context, request KeyRequest) (key CreatedKey, warnings []string, err error) {
	warnings, err = c.exchange(ctx, http.MethodPost, keysPath, request, &key)
	return key, warnings, err
}

// ListKeys returns a page of stream keys, ordered by stream, and the number on all pages.
func (c *Client) ListKeys(ctx context.Context, q KeyQuery) (keys []StreamKey, total int, err error) {
	query := url.Values{"start": {strconv.Itoa(q.Start)}}
	for name, value := range map[string]string{"stream": q.Stream, "prefix": q.Prefix, "note": q.Note} {
		if value != "" {
			query.Set(name, value)
		}
	}
	if q.Count > 0 {
		query.Set("count", strconv.Itoa(q.Count))
	}

	var page struct {
		Keys  []StreamKey
		Total int
	}
	err = c.Get(ctx, keysPath+"?"+query.Encode(), &page)
	if q.Note != "" && slices.ContainsFunc(page.Keys, func(k StreamKey) bool { return k.Note != q.Note }) {
		return nil, 0, ErrNoteIgnored
	}

	return page.Keys, page.Total, err
}

// RevokeKey revokes a stream key and ends its sessions. It fails with status 503 while a peer or an edge
// may still accept the key, and is safe to repeat.
func (c *Client) RevokeKey(ctx context.Context, id string) (warnings []string, err error) {
	return c.exchange(ctx, http.MethodDelete, keysPath+"/"+url.PathEscape(id), nil, nil)
}
