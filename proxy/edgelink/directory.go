package edgelink

import (
	"context"
	"iter"
	"net/netip"
	"path"
	"strings"

	"srsx/lb/group"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/sessions"
)

// Between peers, about the edges that are linked to them.
const (
	callEdges = group.Call[group.Nothing, edgeList](group.LinkedEdges)
	callRelay = group.Call[relayQuestion, []byte](group.RelayToEdge)
)

type edgeList struct {
	Peer  string `json:"peer"` // node ID
	Edges []Edge `json:"edges,omitempty"`
}

type relayQuestion struct {
	Edge    string `json:"edge"` // its ID
	Message []byte `json:"message"`
}

// Edge is an edge with a token. Only its address and the first part of its name are not its own claims.
type Edge struct {
	ID       string      `json:"id"`
	Name     string      `json:"name"` // TOKEN/NODE
	Addr     string      `json:"addr"`
	Version  string      `json:"version"`
	Sessions int         `json:"sessions"`
	Streams  int         `json:"streams"`
	State    group.State `json:"state"` // an edge without a link is listed for a minute

	// Send asks a linked edge. All texts in the answer are printable and bounded.
	Send group.Sender `json:"-"`
}

// Edges yields each edge of all peers once: the linked ones as their peers answer, and then the others.
func (h *Hub) Edges(ctx context.Context) iter.Seq[Edge] {
	return h.edgesAt(ctx, h.config.Group.All())
}

// EdgesHere is Edges for this peer alone.
func (h *Hub) EdgesHere(ctx context.Context) iter.Seq[Edge] {
	return h.edgesAt(ctx, h.config.Group.Only().AndSelf())
}

// LinksTo returns the ways to the edge that a pull comes from; see [access.EdgeMark]. Cloned hosts have the same mark,
// so the pull's address chooses among them. Behind NAT it may fit none, and then all count.
func (h *Hub) LinksTo(ctx context.Context, mark string, addr netip.Addr) (links []group.Sender) {
	for e := range h.Edges(ctx) {
		nodeID := path.Base(strings.TrimSuffix(e.ID, "@"+e.Addr))
		if access.EdgeMark(nodeID) != mark {
			continue
		}
		if e.Addr == addr.String() {
			return []group.Sender{e.Send}
		}

		links = append(links, e.Send)
	}

	return links
}

func (h *Hub) edgesAt(ctx context.Context, peers group.Peers) iter.Seq[Edge] {
	return func(yield func(Edge) bool) {
		seen := make(map[string]bool)
		yieldOnce := func(e Edge) bool {
			isRepeated := seen[e.ID]
			seen[e.ID] = true

			return isRepeated || yield(e)
		}

		var unlinked []Edge
		for reply := range callEdges.AskEach(ctx, peers, group.Nothing{}) {
			for _, e := range reply.Answer.Edges {
				e.Send = h.senderTo(reply.Answer.Peer, e.ID)
				if e.State != group.Alive {
					unlinked = append(unlinked, e)
				} else if !yieldOnce(e) {
					return
				}
			}
		}

		for _, e := range unlinked {
			if !yieldOnce(e) {
				return
			}
		}
	}
}

func (h *Hub) senderTo(peer, edge string) group.Sender {
	return func(ctx context.Context, message []byte) ([]byte, error) {
		return callRelay.Ask(ctx, h.config.Group, peer, relayQuestion{edge, message})
	}
}

func (h *Hub) ownEdges(group.Nothing) edgeList {
	list := edgeList{Peer: h.config.Group.Self().ID}
	for _, l := range h.all() {
		state := l.read()
		if state.isListed && l.hasToken() {
			list.Edges = append(list.Edges, Edge{
				ID: l.ID, Name: l.Name, Addr: l.addr.Addr().String(), Version: l.Version,
				Sessions: state.sessions, Streams: state.streams, State: state.asMember(),
			})
		}
	}

	return list
}

func (h *Hub) relay(ctx context.Context, q relayQuestion) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	for _, l := range h.all() {
		if state := l.read(); l.ID != q.Edge || !state.isListed || state.hasEnded() {
			continue
		}

		answer, err := l.conn.Ask(ctx, q.Message)
		if err != nil {
			return nil, err
		}

		return cleanJSON(answer)
	}

	return nil, group.ErrNoAnswer
}

// SignedViewers returns the stream and the address of the viewers with signed addresses at this peer's edges.
func (h *Hub) SignedViewers() (viewers []sessions.Info) {
	for _, l := range h.all() {
		viewers = append(viewers, l.read().signed...)
	}

	return viewers
}
