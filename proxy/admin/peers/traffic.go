package peers

import (
	"context"

	"srsx/lb/group"
	"srsx/proxy/session/sessions"
)

const (
	callTraffic = group.Call[trafficQuestion, Traffic](group.Traffic)
	callRates   = group.Call[group.Nothing, ratesAnswer](group.Rates)
)

type trafficQuestion struct {
	Limit int `json:"limit,omitempty"`
}

// Traffic is the current rate of one peer.
type Traffic struct {
	Sessions int             `json:"sessions"`
	In       int64           `json:"in"` // bytes a second
	Out      int64           `json:"out"`
	Streams  []StreamTraffic `json:"traffic,omitempty"`  // the busiest
	Unlisted int             `json:"unlisted,omitempty"` // the number of other streams
}

// StreamTraffic is the rate of one stream, in bytes a second.
type StreamTraffic struct {
	Stream   string `json:"stream"`   // vhost/app/name, with percent escapes
	Sessions int    `json:"sessions"` // the number of its sessions
	In       int64  `json:"in"`       // from publishers, in bytes a second
	Out      int64  `json:"out"`      // to viewers and edges, in bytes a second
}

// Traffic returns the rate of each peer, with up to limit streams. silent names those that did not answer.
func (g *Group) Traffic(ctx context.Context, limit int) (replies []group.Reply[Traffic], silent []string) {
	replies, gaps := collectWithEdges(ctx, g, callTraffic, g.peers.All(), trafficQuestion{limit}, func(a *Traffic, _ string) {
		a.Streams = firstOf(a.Streams, limitUpTo(limit, maxStreams))
	})

	return replies, gaps.Silent
}

func (o Own) traffic(q trafficQuestion) (a Traffic) {
	for _, t := range o.Table.Traffic() {
		a.Sessions += t.Sessions
		a.In += t.In
		a.Out += t.Out

		if len(a.Streams) < limitUpTo(q.Limit, maxStreams) {
			a.Streams = append(a.Streams, StreamTraffic{t.Stream.String(), t.Sessions, t.In, t.Out})
		} else {
			a.Unlisted++
		}
	}

	return a
}

type ratesAnswer struct {
	Rates []sessions.Rate `json:"rates,omitempty"`
}

// Rates sums the recent rates of all peers. It aligns them at the newest, since peers start at different times.
func (g *Group) Rates(ctx context.Context) (rates []sessions.Rate, silent []string) {
	replies, gaps := collectWithEdges(ctx, g, callRates, g.peers.All(), group.Nothing{}, func(a *ratesAnswer, _ string) {
		a.Rates = firstOf(a.Rates, sessions.HistoryLength)
	})

	longest := 0
	for _, r := range replies {
		longest = max(longest, len(r.Answer.Rates))
	}

	rates = make([]sessions.Rate, longest)
	for _, r := range replies {
		newest := rates[longest-len(r.Answer.Rates):]
		for i, rate := range r.Answer.Rates {
			newest[i].In += rate.In
			newest[i].Out += rate.Out
		}
	}

	return rates, gaps.Silent
}

func (o Own) rates(group.Nothing) ratesAnswer { return ratesAnswer{o.Table.Rates()} }
