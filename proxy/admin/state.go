package admin

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
)

const (
	// snapshotPath needs the role Write even for GET, because a snapshot contains secrets.
	snapshotPath = "/api/v1/snapshot"
	snapshotType = "application/octet-stream"
)

// sharedState says how current this peer's copy of the state is, and transfers snapshots of it.
type sharedState struct {
	shared  Shared // nil: this peer is alone
	backups Backups
	log     *slog.Logger
}

func (s sharedState) operations() []operation {
	return []operation{
		{route: "GET /api/v1/snapshot", serve: transfer(s.saveSnapshot), id: "saveSnapshot", data: media(snapshotType)},
		{
			route: "PUT /api/v1/snapshot", serve: transfer(s.restoreSnapshot),
			id: "restoreSnapshot", query: "foreign:boolean", body: media(snapshotType),
		},
		{
			route: "POST /api/v1/snapshot", serve: transfer(s.learn),
			id: "mergeSnapshot", query: "foreign:boolean", body: media(snapshotType), data: client.Learnt{},
		},
	}
}

// freshness returns nil for a single peer, whose state is always current.
func (s sharedState) freshness() *client.Freshness {
	if s.shared == nil {
		return nil
	}
	f := s.shared.Freshness()
	return &f
}

func (s sharedState) withFreshness(body object) object {
	if f := s.freshness(); f != nil {
		body["freshness"] = f
	}
	return body
}

// orConsistent runs a read barrier before do if the request has ?consistent.
func (s sharedState) orConsistent(do jsonapi.Action) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		if s.shared != nil && r.URL.Query().Has("consistent") {
			if err := s.shared.Barrier(r.Context()); err != nil {
				return nil, err
			}
		}
		return do(r)
	}
}

// transfer prepares the transfer of a snapshot, which may take long.
func transfer(handle http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(snapshotTimeout))
		handle(w, r)
	}
}

func (s sharedState) saveSnapshot(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(snapshotTimeout))
	w.Header().Set("Content-Type", snapshotType)
	if err := s.backups.SaveSnapshot(r.Context(), w); err != nil {
		s.log.WarnContext(r.Context(), "snapshot download failed", "client", r.RemoteAddr, "err", err)
		panic(http.ErrAbortHandler) // the client must see that the file is truncated
	}
}

func (s sharedState) restoreSnapshot(w http.ResponseWriter, r *http.Request) {
	result, err := s.backups.RestoreSnapshot(r.Context(), r.Body, mergeOptionsOf(r))
	s.log.WarnContext(r.Context(), "state restored by API", "client", r.RemoteAddr, "err", err)

	if len(result.Unconfirmed) > 0 {
		result.Warnings = append(result.Warnings, notConfirmed(result.Unconfirmed, "the backup's rules and keys apply there"))
	}
	jsonapi.Reply(w, nil, err, result.Warnings...)
}

func mergeOptionsOf(r *http.Request) MergeOptions {
	return MergeOptions{Foreign: r.URL.Query().Get("foreign") == "true"}
}

// NotConfirmed starts the warning that names the peers which may lack a change.
const NotConfirmed = "not confirmed by "

// notConfirmed names every peer, because the operator must deal with each of them.
func notConfirmed(peers []string, effect string) string {
	names := slices.Compact(slices.Sorted(slices.Values(peers)))

	return NotConfirmed + strings.Join(names, ", ") + ": " + effect + " when the peer has caught up and saved the change; srsx doctor shows the cause"
}

func (s sharedState) learn(w http.ResponseWriter, r *http.Request) {
	learnt, err := s.backups.Learn(r.Context(), r.Body, mergeOptionsOf(r))
	jsonapi.Reply(w, jsonapi.WithData(learnt), err)
}
