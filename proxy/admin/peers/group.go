// Package peers asks the other peers about what only each of them knows, above all its sessions.
// A [Group] sends every [Question] in one form and gets every [Answer] in one form. Peers of older
// releases ignore the fields that they do not know, so a change may only add fields and kinds.
package peers

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/sessions"
	"srsx/proxy/session/streamkey"
)

// timeout is how long a question waits for the slowest peer.
const timeout = time.Second

// Table is the part of the session table that answers questions.
type Table interface {
	Oldest(of lb.Stream, limit int) (oldest []sessions.Info, total int)
	All() []*sessions.Entry
	OfStream(s lb.Stream) []*sessions.Entry
	Traffic() []sessions.StreamTraffic
	Rates() []sessions.Rate
	Cuts(from lb.OriginID, within time.Duration) (cuts []sessions.Cut, pending int)
	Kick(id uint64) bool
	EvictSilent(s lb.Stream, newcomer sessions.Credentials) time.Duration
}

// Transport sends a question to [Group.Answer] of all other peers. With streams, it may skip the peers
// that do not hold them. It yields the peers' names and answers. The answer is nil after a timeout.
type Transport func(ctx context.Context, question []byte, about ...lb.Stream) iter.Seq2[string, []byte]

// Group asks all peers, and answers for this one. Set its fields before the first call.
type Group struct {
	Node        string // this peer's name
	Table       Table
	Keys        streamkey.Keys
	Transport   Transport                             // nil: this peer is alone
	Members     func() []string                       // also those that Transport does not reach; nil: none
	OwnProblems func() Problems                       // nil: none
	OwnHealth   func(quality.Question) quality.Answer // nil: not measured
}

// Ask asks all peers, or at least the holders of the given streams. This peer's answer is first, and
// the others follow by name. silent names those that did not answer.
func (g *Group) Ask(ctx context.Context, q Question, about ...lb.Stream) (answers []Answer, silent []string) {
	own := g.answer(q)
	own.Peer = g.Node
	others, silent := g.askOthers(ctx, q, about...)
	return append([]Answer{own}, others...), silent
}

func (g *Group) askOthers(ctx context.Context, q Question, about ...lb.Stream) (answers []Answer, silent []string) {
	silent = []string{}
	if g.Transport == nil {
		return nil, silent
	}
	question, _ := json.Marshal(q) // cannot fail
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for name, raw := range g.Transport(ctx, question, about...) {
		a := Answer{received: time.Now()}
		if lb.DecodeJSON(raw, &a) != nil {
			silent = append(silent, name)
			continue
		}
		a.Peer = name
		answers = append(answers, a)
	}
	slices.SortFunc(answers, func(a, b Answer) int { return cmp.Compare(a.Peer, b.Peer) })
	slices.Sort(silent)
	return answers, silent
}

// Answer answers another peer's [Question]. It returns nil for any other message.
func (g *Group) Answer(message []byte) []byte {
	var q Question
	if json.Unmarshal(message, &q) != nil || q.Kind == "" {
		return nil
	}
	answer, _ := json.Marshal(g.answer(q)) // cannot fail
	return answer
}

func (g *Group) answer(q Question) (a Answer) {
	stream, streamErr := lb.ParseStream(q.Stream) // the zero stream selects all sessions
	switch q.Kind {
	case Traffic:
		a = ownTraffic(g.Table, q.limitUpTo(maxStreams))
	case Rates:
		a.Rates = g.Table.Rates()
	case Sessions:
		if q.OnlyPublisher {
			a.Publisher = ownPublisher(g.Table, stream)
		} else {
			a.Listed, a.Sessions = ownSessions(g.Table, stream, q.limitUpTo(maxSessions))
		}
	case hasKey:
		a.HasKey = g.Keys.Has(q.KeyChange)
	case Kick:
		if q.Peer == "" || q.Peer == g.Node {
			a.Kicked = g.Table.Kick(q.ID)
		}
	case count:
		a.Counts, a.Fixed = ownUsage(g.Table, q)
	case relayed:
		a.Relayed = ownRelayed(g.Table, q)
	case evict:
		if streamErr == nil {
			a.Silence = g.Table.EvictSilent(stream, q.Credentials)
		}
	case fixed:
		a.Clients = ownFixed(g.Table, q)
	case cuts:
		a.Clients = ownCuts(g.Table, q)
	case health:
		if g.OwnHealth != nil && q.Health != nil {
			a.Health = new(g.OwnHealth(*q.Health))
		}
	case problems:
		if g.OwnProblems != nil {
			a.Problems = g.OwnProblems()
		}
	}
	return a
}

func ownTraffic(table Table, limit int) (a Answer) {
	for _, t := range table.Traffic() {
		a.Sessions += t.Sessions
		a.In += t.In
		a.Out += t.Out
		if len(a.Traffic) < limit {
			a.Traffic = append(a.Traffic, StreamTraffic{t.Stream.String(), t.Sessions, t.In, t.Out})
		} else {
			a.Unlisted++
		}
	}
	return a
}

func ownSessions(table Table, of lb.Stream, limit int) (listed []Session, total int) {
	oldest, total := table.Oldest(of, limit)
	for _, i := range oldest {
		listed = append(listed, viewSession(i))
	}
	return listed, total
}

// Problems collects the problems of all peers that answer: a heartbeat goes to one of them, and only
// the leader polls origins.
func (g *Group) Problems(ctx context.Context) Problems {
	all := Problems{Refused: []registration.Refusal{}}
	answers, _ := g.Ask(ctx, Question{Kind: problems})
	for _, a := range answers {
		all.Refused = append(all.Refused, a.Refused...)
		all.Findings = append(all.Findings, a.Findings...)
		if a.Peer != g.Node {
			all.Findings = append(all.Findings, a.ForOthers...)
		}
	}
	slices.SortFunc(all.Refused, func(a, b registration.Refusal) int { return cmp.Compare(a.String(), b.String()) })
	return all
}
