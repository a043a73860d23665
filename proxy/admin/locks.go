package admin

import (
	"fmt"
	"net/http"
	"slices"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/gate/identify"
)

// OpenRequest is the body of POST /api/v1/locks/open.
type OpenRequest struct {
	Stream string `json:"stream"`         // app/name or vhost/app/name
	Play   bool   `json:"play,omitempty"` // open it for players; else for publishers
}

// UnusedLocksRequest is the body of POST /api/v1/locks/open-unused.
type UnusedLocksRequest struct {
	Prefix string `json:"prefix"`         // the start of the streams' names, such as live/; empty: all
	Play   bool   `json:"play,omitempty"` // the locks for players; else those for publishers
}

// UnusedLocks is the response. It counts the locks without keys.
type UnusedLocks struct {
	Ended int `json:"ended"` // the number of locks that were removed
	Kept  int `json:"kept"`  // the number that stay, because their streams would be open otherwise
}

// open lets the rules alone decide again on a stream whose keys are all revoked.
func (a *keysAPI) open(r *http.Request, request OpenRequest) (object, error) {
	if len(jsonapi.Warnings(r)) > 0 { // a mistyped "play" would open the stream to publishers
		return nil, jsonapi.Refuse(http.StatusBadRequest, "nothing was opened, because the request has a field that would be ignored")
	}
	stream, err := lb.ParseStream(request.Stream)
	if err != nil {
		return nil, jsonapi.BadField("stream", "is not app/name or vhost/app/name")
	}
	stream = identify.Canonical(stream)
	jsonapi.AuditDetail(r, "stream", stream.Short())
	jsonapi.AuditDetail(r, "publish", !request.Play)
	err = checkScope(r, stream.Short())
	if err != nil {
		return nil, err
	}

	if _, locked := a.issuer.Lock(stream, !request.Play); !locked {
		jsonapi.Warn(r, "the stream needed no key in this direction")
	}
	change, err := a.issuer.Open(r.Context(), stream, !request.Play)
	if err == nil && change.Revision > 0 {
		a.awaitPeers(r, change, "the stream opens there")
	}
	return nil, err
}

// openUnused ends the locks without keys, but only where this peer's rules refuse the same clients.
func (a *keysAPI) openUnused(r *http.Request, request UnusedLocksRequest) (object, error) {
	if len(jsonapi.Warnings(r)) > 0 {
		return nil, jsonapi.Refuse(http.StatusBadRequest, "no lock was ended, because the request has a field that would be ignored")
	}

	prefix := readPrefix(r, request.Prefix)
	publish := !request.Play
	jsonapi.AuditDetail(r, "prefix", prefix)
	jsonapi.AuditDetail(r, "publish", publish)
	err := checkScope(r, prefix)
	if err != nil {
		return nil, err
	}

	view := a.rules.View()
	unused := view.Keys.UnusedLocks(prefix, publish)
	needless := slices.DeleteFunc(unused, func(s lb.Stream) bool { return view.ReliesOnLock(s, publish) })
	kept := len(unused) - len(needless)
	if kept > 0 {
		jsonapi.Warn(r, fmt.Sprintf("locks stay where no rule asks for a key (%d); give those streams a rule with allow: keys", kept))
	}

	ended, change, err := a.issuer.OpenUnused(r.Context(), needless, publish)
	jsonapi.AuditDetail(r, "ended", ended)
	if err != nil {
		return nil, err
	}
	if ended > 0 {
		a.awaitPeers(r, change, "the locks end there")
	}

	return jsonapi.WithData(UnusedLocks{Ended: ended, Kept: kept}), nil
}
