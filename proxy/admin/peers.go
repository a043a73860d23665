package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/sessions"
)

const (
	peerTimeout = time.Second
	// These limits keep an answer at about 5 MB.
	maxTrafficListed  = 50_000 // streams, the busiest
	maxSessionsListed = 20_000 // sessions, the oldest
)

// peerQuery is the message of [AskPeers]. Ask selects which other fields apply.
type peerQuery struct {
	Ask     string   `json:"ask"`               // traffic, sessions, count, kick or refused
	Stream  string   `json:"stream,omitempty"`  // sessions, count: only this stream
	Streams []string `json:"streams,omitempty"` // count: only these
	Prefix  string   `json:"prefix,omitempty"`  // count: see lb.Stream.HasPrefix
	Peer    string   `json:"peer,omitempty"`    // kick: only at this peer; empty: at any
	ID      uint64   `json:"id,omitempty"`      // kick: the session
}

// streamTraffic is the rate of one stream, in bytes a second.
type streamTraffic struct {
	Stream   string `json:"stream"`
	Sessions int    `json:"sessions"`
	In       int64  `json:"in"`
	Out      int64  `json:"out"`
}

type peerAnswer struct {
	Peer     string          `json:"peer,omitempty"` // set by the receiver
	Sessions int             `json:"sessions"`       // open, whether listed or not
	In       int64           `json:"in"`             // bytes a second
	Out      int64           `json:"out"`
	Traffic  []streamTraffic `json:"traffic,omitempty"`
	Unlisted int             `json:"unlisted,omitempty"` // streams omitted from Traffic
	Listed   []sessionView   `json:"listed,omitempty"`
	Counts   map[string]int  `json:"counts,omitempty"` // sessions by stream
	Kicked   bool            `json:"kicked,omitempty"`

	Refused []RefusedRegistration `json:"refused,omitempty"`
}

// sessionView is a session as the API shows it.
type sessionView struct {
	ID       string         `json:"id"` // unique in the cluster
	Peer     string         `json:"peer"`
	Stream   string         `json:"stream"`
	Origin   lb.OriginID    `json:"origin"`
	Kind     string         `json:"kind"`
	Publish  bool           `json:"publish"`
	Client   netip.AddrPort `json:"client"`
	Started  time.Time      `json:"started"`
	BytesIn  int64          `json:"bytes_in"`
	BytesOut int64          `json:"bytes_out"`
}

// AnswerPeer answers a peer's query about this node's sessions. It returns nil for other queries.
func AnswerPeer(node string, table Sessions, query []byte) []byte {
	var q peerQuery
	if json.Unmarshal(query, &q) != nil || q.Ask == "" {
		return nil
	}
	answer, _ := json.Marshal(answerPeer(node, table, q)) // cannot fail
	return answer
}

func answerPeer(node string, table Sessions, q peerQuery) (a peerAnswer) {
	switch q.Ask {
	case "traffic":
		for _, t := range table.Traffic() {
			a.Sessions, a.In, a.Out = a.Sessions+t.Sessions, a.In+t.In, a.Out+t.Out
			if len(a.Traffic) < maxTrafficListed {
				a.Traffic = append(a.Traffic, streamTraffic{t.Stream.String(), t.Sessions, t.In, t.Out})
			} else {
				a.Unlisted++
			}
		}
	case "sessions":
		for _, i := range table.Sessions() {
			if q.Stream != "" && i.Stream.String() != q.Stream {
				continue
			}
			if a.Sessions++; len(a.Listed) < maxSessionsListed {
				a.Listed = append(a.Listed, viewSession(i))
			}
		}
	case "count":
		a.Counts = countOwn(table, q)
	case "kick":
		a.Kicked = (q.Peer == "" || q.Peer == node) && table.Kick(q.ID)
	}
	return a
}

// countOwn counts this peer's sessions of the named streams, or else of those with the prefix.
func countOwn(table Sessions, q peerQuery) map[string]int {
	counts := make(map[string]int)
	for _, name := range append([]string{q.Stream}, q.Streams...) {
		if stream, err := lb.ParseStream(name); err == nil {
			counts[name] = len(table.OfStream(stream))
		}
	}
	if len(counts) > 0 {
		return counts
	}
	for _, i := range table.Sessions() {
		if name := i.Stream.String(); i.Stream.HasPrefix(q.Prefix) && (counts[name] > 0 || len(counts) < maxTrafficListed) {
			counts[name]++
		}
	}
	return counts
}

func viewSession(i sessions.Info) sessionView {
	return sessionView{
		ID: strconv.FormatUint(i.ID, 10), Stream: i.Stream.String(), Origin: i.Origin, Kind: i.Kind, Publish: i.Publish,
		Client: i.Client, Started: i.Started, BytesIn: i.BytesIn, BytesOut: i.BytesOut,
	}
}

// askPeers queries all peers. This peer's answer is first. silent names those that did not answer.
func (s *Server) askPeers(ctx context.Context, q peerQuery) (answers []peerAnswer, silent []string) {
	own := answerPeer(s.config.Node, s.config.Sessions, q)
	own.Peer = s.config.Node
	answers, silent = append(answers, own), []string{}
	if s.config.AskPeers == nil {
		return answers, silent
	}
	query, _ := json.Marshal(q) // cannot fail
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for name, raw := range s.config.AskPeers(ctx, query) {
		var a peerAnswer
		if json.Unmarshal(raw, &a) != nil {
			silent = append(silent, name)
			continue
		}
		a.Peer = name
		answers = append(answers, a)
	}
	slices.SortFunc(answers[1:], func(a, b peerAnswer) int { return cmp.Compare(a.Peer, b.Peer) })
	slices.Sort(silent)
	return answers, silent
}

// countSessions sums the sessions of each stream over all peers that answer.
func (s *Server) countSessions(ctx context.Context, of peerQuery) map[string]int {
	of.Ask = "count"
	answers, _ := s.askPeers(ctx, of)
	sum := answers[0].Counts
	for _, a := range answers[1:] {
		for stream, n := range a.Counts {
			sum[stream] += n
		}
	}
	return sum
}

// traffic returns the current rates by peer and by stream.
func (s *Server) traffic(r *http.Request) (object, error) {
	answers, silent := s.askPeers(r.Context(), peerQuery{Ask: "traffic"})
	byStream := make(map[string]streamTraffic)
	peers := make([]object, 0, len(answers))
	unlisted := 0
	for _, a := range answers {
		unlisted += a.Unlisted
		peers = append(peers, object{"name": a.Peer, "sessions": a.Sessions, "in": a.In, "out": a.Out})
		for _, t := range a.Traffic {
			sum := byStream[t.Stream]
			byStream[t.Stream] = streamTraffic{t.Stream, sum.Sessions + t.Sessions, sum.In + t.In, sum.Out + t.Out}
		}
	}
	streams := slices.AppendSeq([]streamTraffic{}, maps.Values(byStream))
	slices.SortFunc(streams, func(a, b streamTraffic) int {
		return cmp.Or(cmp.Compare(b.In+b.Out, a.In+a.Out), cmp.Compare(a.Stream, b.Stream))
	})
	return withData(object{"peers": peers, "streams": streams, "silent": silent, "unlisted": unlisted}), nil
}

// listSessions lists the sessions of all peers, optionally filtered by ?stream=.
func (s *Server) listSessions(r *http.Request) (object, error) {
	wanted := r.URL.Query().Get("stream")
	if wanted != "" {
		stream, err := lb.ParseStream(wanted)
		if err != nil {
			return nil, badField("stream", err.Error())
		}
		wanted = stream.String()
	}
	answers, silent := s.askPeers(r.Context(), peerQuery{Ask: "sessions", Stream: wanted})
	total, views := 0, []sessionView{}
	for _, a := range answers {
		total += a.Sessions
		for _, view := range a.Listed {
			view.Peer = a.Peer
			views = append(views, view)
		}
	}
	return withData(object{"total": total, "sessions": views, "silent": silent}), nil
}

// kick ends a session at any peer, or only at ?peer=.
func (s *Server) kick(r *http.Request) (object, error) {
	text, peer := r.PathValue("id"), r.URL.Query().Get("peer")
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

func (s *Server) pulls(*http.Request) (object, error) {
	pulls := append([]Pull{}, s.config.Pulls()...)
	return withData(object{"total": len(pulls), "streams": pulls}), nil
}
