package admin

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

// trafficView is the rate of one stream at all peers.
type trafficView struct {
	streamTraffic

	Display string   `json:"display"`
	Peers   []string `json:"peers"` // with sessions of the stream
}

// traffic returns the current rates by peer and by stream.
func (s *Server) traffic(r *http.Request) (object, error) {
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	const margin = 1000 // a stream of the page may rank lower at some peers
	answers, silent := s.askPeers(r.Context(), peerQuery{Ask: "traffic", Limit: part.start + part.count + margin})
	byStream := make(map[string]trafficView)
	peers := make([]object, 0, len(answers))
	unlisted := 0
	for _, a := range answers {
		unlisted += a.Unlisted
		peers = append(peers, object{"name": a.Peer, "sessions": a.Sessions, "in": a.In, "out": a.Out})
		for _, t := range a.Traffic {
			sum := byStream[t.Stream]
			sum.streamTraffic = streamTraffic{t.Stream, sum.Sessions + t.Sessions, sum.In + t.In, sum.Out + t.Out}
			sum.Peers = append(sum.Peers, a.Peer)
			byStream[t.Stream] = sum
		}
	}
	streams := slices.AppendSeq([]trafficView{}, maps.Values(byStream))
	slices.SortFunc(streams, func(a, b trafficView) int {
		return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Stream, b.Stream))
	})
	streams = cut(streams, part)
	unlisted += len(byStream) - len(streams)
	for i := range streams {
		streams[i].Display = displayOf(streams[i].Stream)
	}
	return withData(object{"peers": peers, "streams": streams, "silent": silent, "unlisted": unlisted}), nil
}

// trafficHistory sums the recent rates of all peers. It aligns them at the newest, since peers
// start at different times.
func (s *Server) trafficHistory(r *http.Request) (object, error) {
	answers, silent := s.askPeers(r.Context(), peerQuery{Ask: "rates"})
	longest := slices.MaxFunc(answers, func(a, b peerAnswer) int { return len(a.Rates) - len(b.Rates) })
	rates := make([]sessions.Rate, len(longest.Rates))
	for _, a := range answers {
		newest := rates[len(rates)-len(a.Rates):]
		for i, rate := range a.Rates {
			newest[i].In += rate.In
			newest[i].Out += rate.Out
		}
	}
	return withData(object{"step": sessions.HistoryStep.Seconds(), "rates": rates, "silent": silent}), nil
}

// listSessions lists the sessions of all peers, optionally filtered by ?stream=.
func (s *Server) listSessions(r *http.Request) (object, error) {
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	wanted := r.URL.Query().Get("stream")
	if wanted != "" {
		stream, err := lb.ParseStream(wanted)
		if err != nil {
			return nil, badField("stream", err.Error())
		}
		wanted = stream.String()
	}
	answers, silent := s.askPeers(r.Context(), peerQuery{Ask: "sessions", Stream: wanted, Limit: max(part.start+part.count, 1)})
	total := 0
	views := []sessionView{}
	for _, a := range answers {
		total += a.Sessions
		for _, view := range a.Listed {
			view.Peer = a.Peer
			views = append(views, view)
		}
	}
	views = cut(views, part)
	nameOf := s.cachedNames()
	for i, view := range views {
		views[i].Display, views[i].OriginName = displayOf(view.Stream), nameOf(view.Origin)
	}
	return withData(object{"total": total, "sessions": views, "silent": silent}), nil
}

// kick ends a session at any peer, or only at ?peer=.
func (s *Server) kick(r *http.Request) (object, error) {
	text := r.PathValue("id")
	peer := r.URL.Query().Get("peer")
	auditDetail(r, "peer", peer)
	silent := ""
	if id, err := strconv.ParseUint(text, 10, 64); err == nil {
		answers, others := s.askPeers(r.Context(), peerQuery{Ask: "kick", Peer: peer, ID: id})
		if slices.ContainsFunc(answers, func(a peerAnswer) bool { return a.Kicked }) {
			return nil, nil
		}
		if len(others) > 0 { // one of them may have it
			silent = "; no answer from " + strings.Join(others, ", ")
		}
	}
	return nil, fmt.Errorf("session %q: %w%s", text, lb.ErrNotFound, silent)
}

type pullView struct {
	Pull

	Display  string `json:"display"`
	FromName string `json:"from_name"`
}

func (s *Server) pulls(r *http.Request) (object, error) {
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	pulls := s.config.Pulls()
	views := []pullView{}
	nameOf := s.cachedNames()
	for _, p := range cut(pulls, part) {
		views = append(views, pullView{p, displayOf(p.Stream), nameOf(p.From)})
	}
	return withData(object{"total": len(pulls), "streams": views}), nil
}
