package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/session/sessions"
)

const (
	peerTimeout = time.Second
	// These limits keep an answer at about 5 MB.
	maxTrafficListed  = 50_000 // streams, the busiest
	maxSessionsListed = 20_000 // sessions, the oldest
)

// peerQuery is the message of [AskPeers]. Ask selects which other fields apply.
type peerQuery struct {
	Ask     string   `json:"ask"`               // traffic, rates, sessions, count, relayed, kick, evict or refused
	Stream  string   `json:"stream,omitempty"`  // sessions, count, evict: only this stream
	Streams []string `json:"streams,omitempty"` // count, relayed: only these
	Prefix  string   `json:"prefix,omitempty"`  // count: see lb.Stream.HasPrefix
	Peer    string   `json:"peer,omitempty"`    // kick: only at this peer; empty: at any
	ID      uint64   `json:"id,omitempty"`      // kick: the session
	Limit   int      `json:"limit,omitempty"`   // traffic, sessions: list only so many; 0: the maximum

	Credentials sessions.Credentials `json:"credentials,omitempty"` // evict: of the newcomer
}

func (q peerQuery) limitUpTo(most int) int { return min(cmp.Or(max(q.Limit, 0), most), most) }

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
	Rates    []sessions.Rate `json:"rates,omitempty"`
	Kicked   bool            `json:"kicked,omitempty"`
	Silence  time.Duration   `json:"silence,omitempty"`

	Fixed   map[string]usage `json:"fixed,omitempty"` // the streams of Counts that have fixed sessions
	Relayed []string         `json:"relayed,omitempty"`

	Refused  []RefusedRegistration `json:"refused,omitempty"`
	Findings []doctor.Finding      `json:"findings,omitempty"` // of discovery, with Refused
}

// sessionView is a session as the API shows it.
type sessionView struct {
	ID         string         `json:"id"` // unique in the cluster
	Peer       string         `json:"peer"`
	Stream     string         `json:"stream"`
	Display    string         `json:"display,omitempty"` // set by the receiver, like Peer and OriginName
	Origin     lb.OriginID    `json:"origin"`
	OriginName string         `json:"origin_name,omitempty"`
	Kind       string         `json:"kind"`
	Publish    bool           `json:"publish"`
	Client     netip.AddrPort `json:"client"`
	Started    time.Time      `json:"started"`
	BytesIn    int64          `json:"bytes_in"`
	BytesOut   int64          `json:"bytes_out"`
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
			a.Sessions = a.Sessions + t.Sessions
			a.In = a.In + t.In
			a.Out = a.Out + t.Out
			if len(a.Traffic) < q.limitUpTo(maxTrafficListed) {
				a.Traffic = append(a.Traffic, streamTraffic{t.Stream.String(), t.Sessions, t.In, t.Out})
			} else {
				a.Unlisted++
			}
		}
	case "rates":
		a.Rates = table.Rates()
	case "sessions":
		a.Listed, a.Sessions = listOwn(table, q)
	case "count":
		a.Counts, a.Fixed = countOwn(table, q)
	case "relayed":
		a.Relayed = relayedNames(table, q)
	case "evict":
		if stream, err := lb.ParseStream(q.Stream); err == nil {
			a.Silence = table.EvictSilent(stream, q.Credentials)
		}
	case "kick":
		a.Kicked = (q.Peer == "" || q.Peer == node) && table.Kick(q.ID)
	}
	return a
}

// listOwn returns this peer's oldest sessions that match q, and the number of all matches.
func listOwn(table Sessions, q peerQuery) (listed []sessionView, total int) {
	stream, _ := lb.ParseStream(q.Stream) // empty: all streams
	oldest, total := table.Oldest(stream, q.limitUpTo(maxSessionsListed))
	for _, i := range oldest {
		listed = append(listed, viewSession(i))
	}
	return listed, total
}

func viewSession(i sessions.Info) sessionView {
	return sessionView{
		ID: strconv.FormatUint(i.ID, 10), Stream: i.Stream.String(), Origin: i.Origin, Kind: i.Kind, Publish: i.Publish,
		Client: i.Client, Started: i.Started, BytesIn: i.BytesIn, BytesOut: i.BytesOut,
	}
}

// askPeers queries all peers, or at least the holders of the given streams. This peer's answer is
// first. silent names those that did not answer.
func (s *Server) askPeers(ctx context.Context, q peerQuery, about ...lb.Stream) (answers []peerAnswer, silent []string) {
	own := answerPeer(s.config.Node, s.config.Sessions, q)
	own.Peer = s.config.Node
	answers = append(answers, own)
	silent = []string{}
	if s.config.AskPeers == nil {
		return answers, silent
	}
	query, _ := json.Marshal(q) // cannot fail
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for name, raw := range s.config.AskPeers(ctx, query, about...) {
		var a peerAnswer
		if lb.DecodeJSON(raw, &a) != nil {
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

// HasPublisher reports whether another peer has a publisher of the stream that started before a time.
func (s *Server) HasPublisher(ctx context.Context, stream lb.Stream, before time.Time) bool {
	answers, _ := s.askPeers(ctx, peerQuery{Ask: "sessions", Stream: stream.String()}, stream)
	return slices.ContainsFunc(answers[1:], func(a peerAnswer) bool {
		return slices.ContainsFunc(a.Listed, func(v sessionView) bool { return v.Publish && v.Started.Before(before) })
	})
}

// EvictSilent calls [sessions.Table.EvictSilent] at the stream's holders, and returns the longest silence.
func (s *Server) EvictSilent(ctx context.Context, stream lb.Stream, newcomer sessions.Credentials) (longest time.Duration) {
	answers, _ := s.askPeers(ctx, peerQuery{Ask: "evict", Stream: stream.String(), Credentials: newcomer}, stream)
	for _, a := range answers {
		longest = max(longest, a.Silence)
	}
	return longest
}
