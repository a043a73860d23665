package peers

import (
	"context"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

const (
	callSessions = group.Call[sessionsQuestion, sessionsAnswer](group.Sessions)
	callKick     = group.Call[kickQuestion, kickAnswer](group.Kick)
)

type sessionsQuestion struct {
	Stream string `json:"stream,omitempty"` // empty: all
	Limit  int    `json:"limit,omitempty"`
}

type sessionsAnswer struct {
	Total  int       `json:"sessions"` // whether listed or not
	Listed []Session `json:"listed,omitempty"`
}

// Session is a session as the API shows it.
type Session struct {
	ID         string         `json:"id"`                    // the session's id, unique in the cluster
	Peer       string         `json:"peer"`                  // the peer that has it
	Stream     string         `json:"stream"`                // vhost/app/name, with percent escapes
	Display    string         `json:"display,omitempty"`     // the stream's name for people; the asking peer adds it
	Origin     lb.OriginID    `json:"origin"`                // the origin's id
	OriginName string         `json:"origin_name,omitempty"` // the origin's name for people
	Kind       string         `json:"kind"`                  // how it gets or sends media, such as rtmp, flv, hls, whep or pull
	Publish    bool           `json:"publish"`               // it publishes; else it plays
	Client     netip.AddrPort `json:"client"`                // the client's IP address and port
	Started    time.Time      `json:"started"`               // when it began
	BytesIn    int64          `json:"bytes_in"`              // bytes of media from the client
	BytesOut   int64          `json:"bytes_out"`             // bytes of media to the client

	AdmittedBy proxy.Basis `json:"admitted_by,omitempty"` // what has admitted it, such as default, rule, signature, stream key or hook
	KeyID      string      `json:"key_id,omitempty"`      // the id of its stream key
	FromPeer   bool        `json:"from_peer,omitempty"`   // the client is another peer or a channel, and so no viewer
	WhyRelayed string      `json:"why_relayed,omitempty"` // why a WebRTC encoder is only relayed, and so cannot change origins
}

func viewSession(i sessions.Info) Session {
	return Session{
		ID: strconv.FormatUint(i.ID, 10), Stream: i.Stream.String(), Origin: i.Origin, Kind: string(i.Kind), Publish: i.Publish,
		Client: i.Client, Started: i.Started, BytesIn: i.BytesIn, BytesOut: i.BytesOut,
		AdmittedBy: i.Grant.By, KeyID: i.Grant.KeyID, FromPeer: i.FromPeer, WhyRelayed: i.WhyRelayed,
	}
}

// Sessions lists the oldest sessions of a stream, or of all for the zero stream, up to limit at each peer.
// silent names the peers that did not answer.
func (g *Group) Sessions(ctx context.Context, of lb.Stream, limit int) (listed []Session, total int, silent []string) {
	question := sessionsQuestion{Limit: limit}
	if !of.IsZero() {
		question.Stream = of.String()
	}

	replies, gaps := collectWithEdges(ctx, g, callSessions, g.peers.All(), question, func(a *sessionsAnswer, _ string) {
		a.Listed = firstOf(a.Listed, limitUpTo(limit, maxSessions))
		for i := range a.Listed {
			a.Listed[i].Origin = "" // its upstream is no origin of this cluster
			a.Listed[i].Client = netip.AddrPortFrom(a.Listed[i].Client.Addr().WithZone(""), a.Listed[i].Client.Port())
		}
	})

	listed = []Session{}
	for _, r := range replies {
		total += r.Answer.Total
		for _, s := range r.Answer.Listed {
			s.Peer = r.Peer
			listed = append(listed, s)
		}
	}

	return listed, total, gaps.Silent
}

// OpenSessions is Sessions in the form of the session table.
func (g *Group) OpenSessions(ctx context.Context, of lb.Stream) []sessions.Info {
	listed, _, _ := g.Sessions(ctx, of, maxSessions)

	return infosOf(listed)
}

func infosOf(listed []Session) (open []sessions.Info) {
	for _, s := range listed {
		info := sessions.Info{Kind: proxy.Kind(s.Kind), Publish: s.Publish, Client: s.Client}
		info.ID, _ = strconv.ParseUint(s.ID, 10, 64) // viewSession has written these
		info.Stream, _ = lb.ParseStream(s.Stream)
		info.Grant.By = s.AdmittedBy
		open = append(open, info)
	}

	return open
}

func (o Own) sessions(q sessionsQuestion) sessionsAnswer {
	stream, _ := lb.ParseStream(q.Stream) // the zero stream selects all sessions
	oldest, total := o.Table.Oldest(stream, limitUpTo(q.Limit, maxSessions))

	a := sessionsAnswer{Total: total}
	for _, info := range oldest {
		a.Listed = append(a.Listed, viewSession(info))
	}

	return a
}

type kickQuestion struct {
	ID   uint64 `json:"id,omitempty"`
	Peer string `json:"peer,omitempty"`
}

type kickAnswer struct {
	Kicked bool `json:"kicked,omitempty"`
}

// Kick ends a session at the peer or edge with a name, or at any if the name is empty.
func (g *Group) Kick(ctx context.Context, id uint64, peer string) (found bool, silent []string) {
	var ofEdges []group.Reply[kickAnswer]
	var asking sync.WaitGroup
	asking.Go(func() { ofEdges, silent = collectEdges(ctx, g.edges, callKick, peer, kickQuestion{ID: id}) })
	replies, gaps := collect(ctx, callKick, g.peers.All(), kickQuestion{id, peer})
	asking.Wait()

	found = slices.ContainsFunc(append(replies, ofEdges...), func(r group.Reply[kickAnswer]) bool { return r.Answer.Kicked })

	return found, append(gaps.Silent, silent...)
}

func (o Own) kick(q kickQuestion, self string) kickAnswer {
	isMeant := q.Peer == "" || q.Peer == self

	return kickAnswer{isMeant && o.Table.Kick(q.ID)}
}
