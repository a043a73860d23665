package gossip

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/fsm/wire"
	"srsx/lb/jobs"
)

// The host that replaces a lost peer may have another address, and no seeds. With -bootstrap-expect 1 it founds a
// second cluster, which has none of the keys. So the members search for it by name, and tell it if they come too late.

// searchLoop looks for the failed peers until ctx ends. A silent host delays the search at no other.
func (g *Gossip) searchLoop(ctx context.Context) {
	var searches sync.WaitGroup
	defer searches.Wait()

	var running sync.Map // by peer id and host
	lastFullRound := time.Now()

	for jobs.Sleep(ctx, searchPause) {
		isFullRound := time.Since(lastFullRound) >= g.cfg.Rejoin
		if isFullRound {
			lastFullRound = time.Now()
		}

		isDue := func(k *record) bool { return isFailed(k) && (isFullRound || k.Expect == 1) }
		for _, lost := range g.ownShareOf(g.roster.others(isDue)) {
			for _, host := range hostsOf(lost) {
				if _, isRunning := running.LoadOrStore(lost.ID+host, true); isRunning {
					continue
				}

				searches.Go(func() {
					defer running.Delete(lost.ID + host)
					g.search(ctx, lost, host)
				})
			}
		}
	}
}

// hostsOf returns where to search for a peer. Rejoining tries its last address too, but a founder does not wait for that.
func hostsOf(lost Member) (hosts []string) {
	if lost.Expect == 1 {
		hosts = append(hosts, lost.Gossip.Addr().String())
	}

	if lost.Gossip.Addr().IsLoopback() { // its cluster has no other hosts
		return hosts
	}

	advertised, _, _ := net.SplitHostPort(lost.ClusterAddr)
	if _, notLiteral := netip.ParseAddr(advertised); notLiteral != nil {
		hosts = append(hosts, advertised)
	}

	return append(hosts, lost.Name)
}

// search joins the peer that runs at a host, on the port of the lost one.
func (g *Gossip) search(ctx context.Context, lost Member, host string) {
	addrs, _ := resolve(ctx, g.cfg.lookup, []string{host}, lost.Gossip.Port()) // many names are not in DNS

	for _, addr := range addrs {
		isLive := slices.ContainsFunc(g.live(), func(m Member) bool { return m.Gossip == addr })
		isOldRecord := addr == lost.Gossip && host != addr.Addr().String()
		if isLive || isOldRecord {
			continue
		}

		_, err := g.joinAll(ctx, []netip.AddrPort{addr})
		if err != nil && strings.Contains(err.Error(), errOtherCluster.Error()) { // memberlist flattens errors
			notice := appendUUID([]byte{messageLostPeer}, lost.Cluster)
			notice = wire.AppendBytes(wire.AppendBytes(notice, lost.Name), g.cfg.Meta.Name)
			_ = g.send(ctx, Member{Meta: lost.Meta, Gossip: addr}, notice) // the next round repeats it
		}
	}
}

// hearOfLostPeer reads the notice of search: a cluster, the name of its lost peer, and that of the sender.
func (g *Gossip) hearOfLostPeer(notice []byte) {
	r := &wire.Reader{Rest: notice}
	cluster := readUUID(r)
	lost := r.Text()
	sender := r.Text()
	if r.Failed || checkUUID("cluster", cluster) != nil || sender == "" || checkText("name", sender, maxName) != nil {
		return
	}

	self := g.roster.own()
	if lost == self.Name && self.Cluster != "" && self.Cluster != cluster && g.cfg.OnOlderCluster != nil {
		g.cfg.OnOlderCluster(sender)
	}
}
