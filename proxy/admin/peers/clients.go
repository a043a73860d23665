package peers

import (
	"cmp"
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

const (
	callFixed = group.Call[clientsQuestion, Clients](group.FixedClients)
	callCuts  = group.Call[clientsQuestion, Clients](group.CutClients)
)

type clientsQuestion struct {
	Origin lb.OriginID   `json:"origin,omitempty"`
	Limit  int           `json:"limit,omitempty"`
	Moves  Moves         `json:"moves,omitempty"`  // callFixed
	Within time.Duration `json:"within,omitempty"` // callCuts
}

// Client is a session that a drain cuts or has cut, with the reason.
type Client struct {
	Session

	Reason string `json:"reason"` // why it cannot follow its stream, or why it was cut
}

// Clients is a list of them, which may be shorter than its total.
type Clients struct {
	Total   int      `json:"total"`
	Listed  []Client `json:"listed,omitempty"`
	Pending int      `json:"pending,omitempty"` // see [sessions.Table.Cuts]
	// Indirect has the ids of the listed pulls that may go through another peer, which lists them too.
	Indirect []string `json:"indirect,omitempty"`
}

func (c *Clients) add(session sessions.Info, reason string, limit int) {
	c.Total++
	if len(c.Listed) < limit {
		c.Listed = append(c.Listed, Client{viewSession(session), reason})
		if session.Indirect {
			c.Indirect = append(c.Indirect, c.Listed[len(c.Listed)-1].ID)
		}
	}
}

// dropDuplicates lists an edge's pull only at the peer that it goes through.
func (c *Clients) dropDuplicates() {
	relayed := make(map[string]int) // by stream
	for _, client := range c.Listed {
		if client.FromPeer && !client.Publish {
			relayed[client.Stream]++
		}
	}

	c.Listed = slices.DeleteFunc(c.Listed, func(client Client) bool {
		isDuplicate := relayed[client.Stream] > 0 && slices.Contains(c.Indirect, client.ID)
		if isDuplicate {
			relayed[client.Stream]--
			c.Total--
		}
		return isDuplicate
	})
}

// Moves names the streams that would move. Each has the protocols that its next origin does not serve.
type Moves map[string][]string

// Marks among the protocols of a move.
const (
	OtherKind = "other-kind" // the next origin is another product
	OtherHLS  = "other-hls"  // only one of the two origins may write HLS as fMP4
)

// FixedClients lists up to limit clients of an origin that cannot follow the moves. Without moves, it
// lists those of all streams that any move cuts.
// silent names the peers that did not answer.
func (g *Group) FixedClients(ctx context.Context, origin lb.OriginID, moves Moves, limit int) (all Clients, silent []string) {
	return g.clients(ctx, callFixed, clientsQuestion{Origin: origin, Moves: moves, Limit: limit})
}

// CutClients is FixedClients for the clients that have lost an origin within some time.
func (g *Group) CutClients(ctx context.Context, origin lb.OriginID, within time.Duration, limit int) (all Clients, silent []string) {
	return g.clients(ctx, callCuts, clientsQuestion{Origin: origin, Within: within, Limit: limit})
}

func (g *Group) clients(ctx context.Context, call group.Call[clientsQuestion, Clients], q clientsQuestion) (all Clients, silent []string) {
	replies, gaps := collect(ctx, call, g.peers.All(), q)

	all.Listed = []Client{}
	for _, r := range replies {
		all.Total += r.Answer.Total
		all.Pending += r.Answer.Pending
		all.Indirect = append(all.Indirect, r.Answer.Indirect...)
		for _, client := range r.Answer.Listed {
			client.Peer = r.Peer
			all.Listed = append(all.Listed, client)
		}
	}

	all.dropDuplicates()
	all.Listed = all.Listed[:min(len(all.Listed), limitUpTo(q.Limit, maxClients))]

	return all, gaps.Silent
}

func (o Own) fixed(q clientsQuestion) (own Clients) {
	entries := o.Table.All()
	slices.SortFunc(entries, func(a, b *sessions.Entry) int { return cmp.Compare(a.ID, b.ID) })

	for _, e := range entries {
		lease, held := e.Lease()
		if !held || lease.Origin.ID != q.Origin {
			continue
		}

		unserved, moves := q.Moves[e.Request.Stream.String()]
		isAsked := moves || (q.Moves == nil && !e.Resumes())
		if reason := whyFixed(e, &lease, unserved); isAsked && reason != "" {
			own.add(e.Info(), reason, limitUpTo(q.Limit, maxClients))
		}
	}

	return own
}

// whyFixed says why a session cannot follow a move, or returns "".
func whyFixed(e *sessions.Entry, lease *lb.Lease, unserved []string) string {
	protocol := e.Request.Protocol.String()
	switch {
	case !e.Request.Publish && slices.Contains(unserved, protocol): // a publisher gets an origin that serves it
		return "the next origin does not serve " + protocol
	case e.PlaysHLS() && slices.Contains(unserved, OtherHLS):
		return "it must load its address again, unless MediaMTX has hlsVariant: mpegts"
	case !lease.Movable && e.Resumes():
		return "it starts again at the next origin, so its viewers pause"
	case !lease.Movable:
		return "its connection cannot change origins" + whichComeBack(&e.Request)
	case e.IsBoundToKind() && slices.Contains(unserved, OtherKind):
		return "the next origin is of another kind, which may not serve it"
	default:
		return ""
	}
}

// whichComeBack names the real clients of a request's protocol that reconnect by themselves, and those that do not.
func whichComeBack(r *proxy.Request) string {
	switch {
	case r.Protocol == lb.RTC && r.Publish:
		return "; the pages of srsx and MediaMTX come back, OBS only if the origin is MediaMTX, ffmpeg and SRS's page do not"
	case r.Protocol == lb.RTC:
		return "; the pages of srsx and MediaMTX come back, SRS's page does not"
	case r.Protocol == lb.SRT:
		return " with its SRT options, such as FEC or AES-GCM; srt-live-transmit comes back, ffmpeg does not"
	default:
		return ""
	}
}

func (o Own) cuts(q clientsQuestion) Clients {
	ended, pending := o.Table.Cuts(q.Origin, q.Within)

	own := Clients{Pending: pending}
	for _, cut := range ended {
		own.add(cut.Info, cut.Reason, limitUpTo(q.Limit, maxClients))
	}

	return own
}
