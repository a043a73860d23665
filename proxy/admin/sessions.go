package admin

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/sessions"
)

// sessionsAPI lists and ends the sessions of all peers, and sums their traffic.
type sessionsAPI struct {
	peers *peers.Group
	names *originNames
	pulls func() []client.Pull
}

func (a *sessionsAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/sessions", do: withPage(a.list), id: "listSessions", query: "stream start:integer count:integer", data: sessionList{}},
		{route: "DELETE /api/v1/sessions/{id}", do: a.kick, id: "kickSession", query: "peer"},
		{route: "GET /api/v1/traffic", do: withPage(a.traffic), id: "getTraffic", query: "start:integer count:integer", data: trafficList{}},
		{route: "GET /api/v1/traffic/history", do: a.trafficHistory, id: "getTrafficHistory", data: trafficHistory{}},
		{route: "GET /api/v1/pulls", do: withPage(a.listPulls), id: "listPulls", query: "start:integer count:integer", data: pullList{}},
	}
}

// trafficView is the rate of one stream at all peers.
type trafficView struct {
	peers.StreamTraffic

	Display string   `json:"display"` // the stream's name for people, without the default vhost
	Peers   []string `json:"peers"`   // the peers with sessions of the stream
}

// traffic returns the current rates by peer and by stream.
func (a *sessionsAPI) traffic(r *http.Request, part jsonapi.Page) (object, error) {
	const margin = 1000 // a stream of the page may rank lower at some peers
	replies, silent := a.peers.Traffic(r.Context(), part.Start+part.Count+margin)

	byStream := make(map[string]trafficView)
	byPeer := make([]object, 0, len(replies))
	unlisted := 0
	for _, reply := range replies {
		answer := reply.Answer
		unlisted += answer.Unlisted
		byPeer = append(byPeer, object{"name": reply.Peer, "sessions": answer.Sessions, "in": answer.In, "out": answer.Out})
		for _, t := range answer.Streams {
			sum := byStream[t.Stream]
			sum.Stream = t.Stream
			sum.Sessions += t.Sessions
			sum.In += t.In
			sum.Out += t.Out
			sum.Peers = append(sum.Peers, reply.Peer)
			byStream[t.Stream] = sum
		}
	}

	streams := slices.AppendSeq([]trafficView{}, maps.Values(byStream))
	slices.SortFunc(streams, func(a, b trafficView) int {
		return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Stream, b.Stream))
	})
	streams = jsonapi.Cut(streams, part)
	unlisted += len(byStream) - len(streams)
	for i := range streams {
		streams[i].Display = displayOf(streams[i].Stream)
	}
	return jsonapi.WithData(object{"peers": byPeer, "streams": streams, "silent": silent, "unlisted": unlisted}), nil
}

func (a *sessionsAPI) trafficHistory(r *http.Request) (object, error) {
	rates, silent := a.peers.Rates(r.Context())

	return jsonapi.WithData(object{"step": sessions.HistoryStep.Seconds(), "rates": rates, "silent": silent}), nil
}

// list lists the sessions of all peers, optionally filtered by ?stream=.
func (a *sessionsAPI) list(r *http.Request, part jsonapi.Page) (object, error) {
	var stream lb.Stream
	if wanted := r.URL.Query().Get("stream"); wanted != "" {
		var err error
		stream, err = lb.ParseStream(wanted)
		if err != nil {
			return nil, jsonapi.BadField("stream", err.Error())
		}
	}

	views, total, silent := a.peers.Sessions(r.Context(), stream, max(part.Start+part.Count, 1))
	views = jsonapi.Cut(views, part)
	nameOf := a.names.cached()
	for i, view := range views {
		views[i].Display = displayOf(view.Stream)
		views[i].OriginName = nameOf(view.Origin)
	}
	return jsonapi.WithData(object{"total": total, "sessions": views, "silent": silent}), nil
}

// kick ends a session at any peer, or only at ?peer=.
func (a *sessionsAPI) kick(r *http.Request) (object, error) {
	text := r.PathValue("id")
	peer := r.URL.Query().Get("peer")
	jsonapi.AuditDetail(r, "peer", peer)
	silent := ""
	if id, err := strconv.ParseUint(text, 10, 64); err == nil {
		found, others := a.peers.Kick(r.Context(), id, peer)
		if found {
			return nil, nil
		}
		if len(others) > 0 { // one of them may have it
			silent = "; no answer from " + strings.Join(others, ", ")
		}
	}
	return nil, fmt.Errorf("session %q: %w%s", text, lb.ErrNotFound, silent)
}

type pullView struct {
	client.Pull

	Display  string `json:"display"`   // the stream's name for people, without the default vhost
	FromName string `json:"from_name"` // the name of the upstream From
}

func (a *sessionsAPI) listPulls(_ *http.Request, part jsonapi.Page) (object, error) {
	pulls := a.pulls()
	views := []pullView{}
	nameOf := a.names.cached()
	for _, p := range jsonapi.Cut(pulls, part) {
		views = append(views, pullView{p, displayOf(p.Stream), nameOf(p.From)})
	}
	return jsonapi.WithData(object{"total": len(pulls), "streams": views}), nil
}
