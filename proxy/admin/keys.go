package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"
	"unicode"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/session/sessions"
)

// Site writes the addresses at which clients reach this peer.
type Site interface {
	// StreamOf returns the stream that a client gets at this site when it asks for s.
	StreamOf(s lb.Stream) (lb.Stream, error)
	// Addresses returns a stream's address for each protocol that is on. query may be empty.
	Addresses(s lb.Stream, publish bool, query string) []client.Address
	// Server returns the RTMP URL of a stream's app, or "" if RTMP is off.
	Server(s lb.Stream) string
}

// ClientRules is the part of the clients' access rules that the API uses.
type ClientRules interface {
	RefusesAll(stream lb.Stream, publish bool) bool
	SignPreview(stream lb.Stream, until time.Time, token string) string
	// Recheck returns why a grant has ended, or nil. TokensChanged is closed when that may have changed for a token.
	Recheck(grant proxy.Grant, publish bool) error
	TokensChanged() <-chan struct{}
	// EndShow ends the show of a stream at all peers, and disconnects its encoder.
	EndShow(ctx context.Context, stream lb.Stream) (hadEncoder bool, gaps group.Gaps, err error)
	// View returns what decides on clients now.
	View() access.View
	// RequestOf and Explain fail only for a URL that names no stream.
	RequestOf(url string, publish bool) (proxy.Request, error)
	Explain(url string, from netip.Addr, publish bool) (client.AccessDecision, error)
}

const (
	maxNote         = 256 // bytes
	defaultKeyCount = 1000
)

// keysAPI serves the stream keys, and the operator's own way past them.
type keysAPI struct {
	issuer *streamkey.Issuer
	siteAt func(host, called string) Site
	rules  ClientRules
	state  sharedState
	peers  *peers.Group
	placed lb.Balancer
}

func (a *keysAPI) operations() []operation {
	return []operation{
		{route: "POST /api/v1/keys", do: withBody(a.create), id: "createKey", body: client.KeyRequest{}, data: client.CreatedKey{}},
		{
			route: "GET /api/v1/keys", do: a.state.orConsistent(a.list),
			id: "listKeys", query: "stream prefix note start:integer count:integer consistent:boolean", data: streamKeyList{},
		},
		{route: "GET /api/v1/keys/{id}", do: a.get, id: "getKey", data: client.StreamKey{}},
		{route: "DELETE /api/v1/keys/{id}", do: confirmed(a.revoke), id: "revokeKey", query: "strict:boolean"},
		{route: "POST /api/v1/locks/open", do: withBody(a.open), id: "openStream", body: OpenRequest{}},
		{route: "POST /api/v1/locks/open-unused", do: withBody(a.openUnused), id: "openUnusedLocks", body: UnusedLocksRequest{}, data: UnusedLocks{}},
		{route: "POST /api/v1/preview", do: withBody(a.preview), id: "previewStream", body: PreviewRequest{}, data: Preview{}},
		{route: "POST /api/v1/shows/end", do: withBody(a.endShow), id: "endShow", body: client.EndShowRequest{}, data: client.EndedShow{}},
		{route: "POST /api/v1/access/explain", do: withBody(a.explain), id: "explainAccess", body: client.AccessQuestion{}, data: client.AccessDecision{}},
	}
}

func viewKey(k streamkey.Key) client.StreamKey {
	return client.StreamKey{
		ID: k.ID, Stream: k.Stream.String(), Display: k.Stream.Short(), Play: !k.Publish,
		Created: k.Created, Expires: k.Expires, Expired: k.IsExpired(), Note: k.Note,
	}
}

func (a *keysAPI) create(r *http.Request, request client.KeyRequest) (object, error) {
	if len(jsonapi.Warnings(r)) > 0 { // a mistyped "play" or "for" would give more than was meant
		return nil, jsonapi.Refuse(http.StatusBadRequest, "no key was created, because the request has a field that would be ignored")
	}
	err := checkHostField(request.Host)
	if err != nil {
		return nil, err
	}
	site := a.siteAt(request.Host, urltext.BareHost(r.Host))
	want, err := keyOf(request, site)
	if err != nil {
		return nil, err
	}
	jsonapi.AuditDetail(r, "stream", want.Stream.Short())
	jsonapi.AuditDetail(r, "publish", want.Publish)
	err = checkScope(r, want.Stream.Short())
	if err != nil {
		return nil, err
	}

	before := a.rules.View()
	if want.Stream.VHost == lb.DefaultVHost {
		err = a.issuer.NoteVHosts(r.Context(), before.Listed())
		if err != nil {
			return nil, err
		}
	}

	var open []sessions.Info // asked first, because the lock ends some
	_, wasLocked := before.Keys.Lock(want.Stream, want.Publish)
	if !wasLocked {
		open = a.peers.OpenSessions(r.Context(), want.Stream)
	}

	key, secret, change, err := a.issuer.Create(r.Context(), want)
	if err != nil {
		return nil, err
	}
	jsonapi.AuditDetail(r, "key", key.ID)

	// An unconfirmed lock is only a warning, because an error would lose the secret.
	effect := "the key works there"
	if !wasLocked {
		effect = "the stream is still open there; it is locked"
	}
	a.awaitPeers(r, change, effect)

	if a.rules.RefusesAll(key.Stream, key.Publish) {
		jsonapi.Warn(r, "the access rules refuse all clients of "+key.Stream.Short()+", even with this key; a rule with allow: keys admits it")
	}
	if _, isChannel := before.Channels[key.Stream]; isChannel && key.Publish {
		jsonapi.Warn(r, key.Stream.Short()+" is a channel, which refuses all publishers; create the key for one of its inputs")
	}

	created := client.CreatedKey{
		StreamKey: viewKey(key), Secret: secret, Server: site.Server(key.Stream), Addresses: site.Addresses(key.Stream, key.Publish, "key="+secret),
	}
	if key.Publish {
		created.Public = site.Addresses(key.Stream, false, "")
	}
	if !wasLocked {
		created.Closes = a.reportLock(r, before, key, open)
	}

	reach := lockReach{rules: a.rules, site: site, key: key, before: before, after: a.rules.View()}
	reach.warnOfOtherLocks(r)
	reach.warnOfClosedStreams(r, a.placed)
	reach.warnOfOpenRenditions(r, a.placed)

	return jsonapi.WithData(created), nil
}

// reportLock warns of the sessions that a stream's first key leaves in, and returns what it closes.
func (a *keysAPI) reportLock(r *http.Request, before access.View, key streamkey.Key, open []sessions.Info) (closes []string) {
	effect := access.Compare(before, a.rules.View(), open, key.Stream)
	for _, warning := range effect.Warnings() {
		jsonapi.Warn(r, warning)
	}
	return effect.Closes
}

// keyOf checks a request, and returns the key that it asks for.
func keyOf(request client.KeyRequest, site Site) (key streamkey.Key, err error) {
	key.Publish = !request.Play
	key.Stream, err = keyedStream(request.Stream, site)
	if err != nil {
		return key, err
	}
	if len(request.Note) > maxNote || strings.ContainsFunc(request.Note, unicode.IsControl) {
		return key, jsonapi.BadField("note", fmt.Sprintf("is not one line of up to %d bytes", maxNote))
	}
	key.Note = streamkey.Hide(request.Note)
	if request.For != "" {
		valid, ok := parseValidity(request.For)
		if !ok {
			return key, jsonapi.BadField("for", "is not a duration of at least a second, such as 12h or 30d")
		}
		key.Expires = time.Now().Add(valid).Round(time.Second).UTC()
	}
	return key, nil
}

// parseValidity reads a duration of Go, or a whole number of days.
func parseValidity(text string) (valid time.Duration, ok bool) {
	days, err := strconv.ParseUint(strings.TrimSuffix(text, "d"), 10, 16)
	if err == nil && strings.HasSuffix(text, "d") {
		return time.Duration(days) * 24 * time.Hour, days > 0
	}
	valid, err = time.ParseDuration(text)
	return valid, err == nil && valid >= time.Second
}

// keyedStream returns the canonical stream of a key. The peer writes its name into RTMP and SRT, which
// have no escapes, so every protocol must read that name back.
func keyedStream(text string, site Site) (lb.Stream, error) {
	stream, err := lb.ParseStream(text)
	if err != nil {
		return stream, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
	}
	stream, err = site.StreamOf(identify.Canonical(stream))
	if err != nil {
		return stream, err
	}
	path := stream.App + "/" + stream.Name
	read, err := identify.VHosts{}.Identify(identify.Parts{Path: path})
	isPlain := err == nil && read.Unclear == nil && read.Stream.App == stream.App && read.Stream.Name == stream.Name
	if !isPlain || strings.ContainsAny(path, "*,;&=% ") || streamkey.Hide(path) != path {
		return stream, jsonapi.BadField("stream", "is not the plain name of one stream; use letters, digits, - and _")
	}
	return stream, nil
}

// awaitPeers waits until all members have saved a change, and warns of those that have not.
func (a *keysAPI) awaitPeers(r *http.Request, change streamkey.Change, effect string) {
	if missing := a.peers.AwaitKeyChange(r.Context(), change); len(missing) > 0 {
		jsonapi.Warn(r, notConfirmed(missing, effect))
	}
}

func (a *keysAPI) list(r *http.Request) (object, error) {
	query, err := keyQueryOf(r)
	if err != nil {
		return nil, err
	}

	var keys []streamkey.Key
	var total int
	if note := r.URL.Query().Get("note"); note != "" {
		keys, total, err = a.issuer.ListByNote(query, note)
	} else {
		keys, total, err = a.issuer.List(query)
	}
	if err != nil {
		return nil, err
	}
	views := make([]client.StreamKey, len(keys))
	for i, key := range keys {
		views[i] = viewKey(key)
	}
	return jsonapi.WithData(a.state.withFreshness(object{"total": total, "keys": views})), nil
}

// find returns the key in a request's path, which may also be its secret: one that has leaked comes
// without its ID. Another peer may have created the key a moment ago.
func (a *keysAPI) find(r *http.Request) (id string, key streamkey.Key, err error) {
	id = r.PathValue("id")
	if streamkey.IsSecret(id) {
		id = streamkey.IDOf(id)
	}
	key, err = a.issuer.Get(id)
	if errors.Is(err, streamkey.ErrUnknown) && a.state.shared != nil {
		err = a.state.shared.Barrier(r.Context())
		if err == nil {
			key, err = a.issuer.Get(id)
		}
	}
	if errors.Is(err, streamkey.ErrUnknown) || errors.Is(err, streamkey.ErrRevoked) {
		err = fmt.Errorf("%w: %w", lb.ErrNotFound, err)
	}
	if err == nil {
		err = checkScope(r, key.Stream.Short())
	}

	return id, key, err
}

func (a *keysAPI) get(r *http.Request) (object, error) {
	_, key, err := a.find(r)
	return jsonapi.WithData(viewKey(key)), err
}

func (a *keysAPI) revoke(r *http.Request) (object, error) {
	id, key, err := a.find(r)
	switch {
	case errors.Is(err, streamkey.ErrRevoked): // the call is safe to repeat
	case err != nil:
		return nil, err
	default:
		jsonapi.AuditDetail(r, "stream", key.Stream.Short())
	}
	jsonapi.AuditDetail(r, "key", id)
	change, err := a.issuer.Revoke(r.Context(), id)
	if err != nil {
		return nil, err
	}

	failed := make(chan []string, 1)
	go func(ctx context.Context) { failed <- a.peers.FailedEdges(ctx) }(r.Context())
	a.awaitPeers(r, change, "the key stops working there")

	edges := <-failed
	if len(edges) > 0 {
		jsonapi.Warn(r, NotConfirmed+strings.Join(edges, ", ")+": the edge has lost its link, and ends the key's sessions within a minute")
	}

	return nil, nil
}

// PreviewRequest is the body of POST /api/v1/preview.
type PreviewRequest struct {
	Stream string `json:"stream"` // app/name or vhost/app/name
}

// Preview is the response: a query that plays the stream whatever guards it.
type Preview struct {
	Query   string    `json:"query"`   // the parameters to add to a player's address
	Expires time.Time `json:"expires"` // when the Query stops admitting players
}

func (a *keysAPI) preview(r *http.Request, request PreviewRequest) (object, error) {
	stream, err := lb.ParseStream(request.Stream)
	if err != nil {
		return nil, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
	}
	jsonapi.AuditDetail(r, "stream", stream.Short())
	until := time.Now().Add(previewTTL).Round(time.Second)
	return jsonapi.WithData(Preview{Query: a.rules.SignPreview(stream, until, bearer(r)), Expires: until}), nil
}
