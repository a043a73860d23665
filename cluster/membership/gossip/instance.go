package gossip

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"srsx/cluster/internal/async"
)

// Encryption says how gossip is protected. The flags allow turning it on one peer at a time.
type Encryption struct {
	Keyring     *memberlist.Keyring // nil: none; its keys may change at any time
	SendPlain   bool
	AcceptPlain bool
}

// instance is one run of memberlist, whose configuration cannot change.
type instance struct {
	*memberlist.Memberlist

	encryption Encryption
	retired    atomic.Bool // its timers outlive it and must not fail a peer
}

// start runs a new instance at address and returns the advertised address.
func (g *Gossip) start(address string, advertise netip.Addr, e Encryption) (_ netip.AddrPort, err error) {
	list := &instance{encryption: e}
	mc := memberlist.DefaultLANConfig()
	mc.Name = g.id
	mc.Label = g.cfg.Label
	mc.Keyring = e.Keyring
	mc.GossipVerifyOutgoing = !e.SendPlain
	mc.GossipVerifyIncoming = !e.AcceptPlain
	mc.Logger = memberlistLogger(g.log)
	mc.DeadNodeReclaimTime = time.Millisecond // ids are unique, so a failed peer may move at once
	mc.EnableCompression = false              // LZW sets up its tables for each small packet; compressed ones are still read
	d := delegate{g, list}
	mc.Delegate = d
	mc.Events = d
	mc.Alive = d
	mc.Merge = d
	mc.Conflict = d
	if g.cfg.tune != nil {
		g.cfg.tune(mc)
	}
	if mc.Transport == nil {
		mc.Transport, err = listen(address, g.cfg.Label, advertise, g.hostCheckFor(e))
		if err != nil {
			return netip.AddrPort{}, err
		}
	}
	_, mc.BindPort, _ = mc.Transport.FinalAdvertiseAddr("", 0) // for messages without a port
	list.Memberlist, err = memberlist.Create(mc)
	if err != nil {
		_ = mc.Transport.Shutdown()
		return netip.AddrPort{}, err
	}
	g.list.Store(list)
	return netip.AddrPortFrom(advertise, uint16(mc.BindPort)), nil
}

// SetEncryption restarts memberlist on the same port if e is a change. The members stay listed,
// and the gap is far too short for the others to declare this peer failed. After an error, gossip
// is down until a later call succeeds.
func (g *Gossip) SetEncryption(ctx context.Context, e Encryption) error {
	g.lifecycle.Lock()
	defer g.lifecycle.Unlock()
	old := g.list.Load()
	unchanged := old.encryption == e && !old.retired.Load()
	if g.closed || unchanged {
		return nil
	}
	old.retired.Store(true)
	_ = old.Shutdown() // always nil
	host, _, _ := net.SplitHostPort(g.cfg.Listen)
	if _, err := g.start(net.JoinHostPort(host, strconv.Itoa(int(g.addr.Port()))), g.addr.Addr(), e); err != nil {
		return fmt.Errorf("restart gossip: %w", err)
	}
	g.rejoinLive(ctx)
	return nil
}

// rejoinLive introduces the live peers to a new instance. It cannot detect the failure of a peer
// that it never meets, so such a peer counts as failed until rejoinLoop reaches it.
func (g *Gossip) rejoinLive(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lookupTimeout)
	defer cancel()
	missing := make(map[string]netip.AddrPort)
	for _, m := range g.live() {
		missing[m.ID] = m.Gossip
	}
	_, _ = g.joinAll(ctx, slices.Collect(maps.Values(missing))) // one answer lists them all
	for _, node := range g.list.Load().Members() {
		delete(missing, node.Name)
	}
	for id := range missing {
		g.roster.unreachable(id)
	}
	async.TrySend(g.rejoinNow, struct{}{})
}
