package gossip

import (
	"net/netip"
	"slices"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/internal/async"
	"srsx/fsm/wire"
)

// delegate implements memberlist's callbacks. They run concurrently and mostly under memberlist's
// lock, so they must not block or call memberlist.
type delegate struct {
	g  *Gossip
	of *instance
}

func (d delegate) NodeMeta(int) []byte {
	encoded, _ := d.g.roster.own().encode() // checked by Open and UpdateMeta
	return encoded
}

// NotifyAlive is the main admission check: peers also arrive through a third peer's gossip.
func (d delegate) NotifyAlive(node *memberlist.Node) error {
	m, err := memberOf(node)
	if err != nil {
		return err
	}
	if err := d.g.admitRelease(m); err != nil {
		return err
	}
	return d.g.roster.admit(m)
}

// NotifyMerge refuses a join with another cluster before any of its members is added.
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	var theirs []Member
	for _, node := range nodes {
		present := node.State == memberlist.StateAlive || node.State == memberlist.StateSuspect
		// NotifyAlive refuses undecodable nodes one by one.
		if m, err := memberOf(node); err == nil && present {
			d.g.roster.checkIdentity(m)
			if m.ID != d.g.id {
				theirs = append(theirs, m)
			}
		}
	}
	if err := d.g.admitAnyRelease(theirs); err != nil {
		return err
	}
	return d.g.roster.mergeWith(theirs)
}

func (d delegate) NotifyConflict(_, other *memberlist.Node) {
	if m, err := memberOf(other); err == nil {
		d.g.roster.checkIdentity(m)
	}
}

func (d delegate) NotifyJoin(node *memberlist.Node) { d.NotifyUpdate(node) }

func (d delegate) NotifyUpdate(node *memberlist.Node) {
	if m, err := memberOf(node); err == nil {
		d.g.roster.alive(m)
	}
}

// NotifyLeave is called for both failed and departed peers; memberlist does not say which.
func (d delegate) NotifyLeave(node *memberlist.Node) {
	if !d.of.retired.Load() {
		d.g.roster.unreachable(node.Name)
		async.TrySend(d.g.rejoinNow, struct{}{}) // its replacement may have no seeds
	}
}

// LocalState adds departures to each state exchange, to reach partitioned and new peers.
func (d delegate) LocalState(bool) []byte { return d.g.roster.departures() }

func (d delegate) MergeRemoteState(buf []byte, _ bool) { d.departed(buf) }

func (d delegate) departed(buf []byte) {
	epochs, err := decodeDepartures(buf)
	if err != nil {
		d.g.log.Debug("unreadable message of a peer", "err", err)
		return
	}
	d.g.roster.depart(epochs)
}

func (d delegate) NotifyMsg(buf []byte) {
	if len(buf) == 0 {
		return
	}
	switch buf[0] {
	case messageDepartures:
		d.departed(buf[1:])
	case messagePayload:
		r := &wire.Reader{Rest: buf[1:]}
		from := readUUID(r)
		to := readUUID(r)
		if r.Failed || to != d.g.id || d.g.cfg.OnMessage == nil {
			return // meant for an earlier peer at this address
		}
		d.g.cfg.OnMessage(from, slices.Clone(r.Rest))
	case messageLostPeer:
		d.g.hearOfLostPeer(buf[1:])
	default: // sent by a later release
	}
}

// GetBroadcasts returns nothing: our messages need reliable delivery and use TCP.
func (d delegate) GetBroadcasts(int, int) [][]byte { return nil }

// memberOf decodes a node. The node's name is the peer's id, which is never reused.
func memberOf(node *memberlist.Node) (Member, error) {
	meta, err := decodeMeta(node.Meta)
	if err != nil {
		return Member{}, err
	}
	if meta.ID != node.Name {
		return Member{}, errOtherID
	}
	addr, ok := netip.AddrFromSlice(node.Addr)
	if !ok || node.Port == 0 {
		return Member{}, errNoAddress
	}
	return Member{Meta: meta, Gossip: netip.AddrPortFrom(addr.Unmap(), node.Port)}, nil
}
