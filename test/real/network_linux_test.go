//go:build full

package real

import (
	"slices"
	"testing"

	"srsx/test/kit/netns"
)

// newNetwork gives each program a host, and lays the lines. The clients reach the origin alone over
// lines that equal their whole way through the peers.
func (s *show) newNetwork(t *testing.T) network {
	ethernet := netns.New(t)
	n := network{hosts: make(map[string]host)}

	add := func(names ...string) (group []*netns.Host) {
		for _, name := range names {
			h := ethernet.Host(t)
			n.hosts[name] = h
			group = append(group, h)
		}

		return group
	}
	connect := func(near, far []*netns.Host, l line) *netns.Line {
		if l == (line{}) && !s.has(outage) {
			return nil // the Ethernet costs less CPU time
		}

		return netns.Connect(t, near, far, netns.Conditions{RoundTrip: l.roundTrip, UDPLoss: l.loss, TCPLoss: l.loss / 10, Rate: l.room * s.mbit * 1e6})
	}

	proxies := add(slices.DeleteFunc(s.peers(), func(name string) bool { return name == edgePeer })...)
	encoder := add(encodersHost)
	viewers := add(viewersHost)
	alone := add(aloneHost)

	toAlone := connect(encoder, alone, s.encodersWay())
	fromAlone := connect(viewers, alone, s.viewersWay())
	lines := map[leg][]*netns.Line{encodersLine: {toAlone, connect(encoder, proxies, s.lines[encodersLine])}}

	front := proxies
	if s.edge {
		front = add(edgePeer)
		lines[edgesLine] = []*netns.Line{fromAlone, connect(front, proxies, s.lines[edgesLine])}
	}

	lines[viewersLine] = []*netns.Line{fromAlone, connect(viewers, front, s.lines[viewersLine])}

	toOrigin := make(map[string]*netns.Line)
	for _, id := range s.originIDs() {
		toOrigin[id] = connect(proxies, add(id), s.lines[originsLine])
	}

	n.down = func(name leg, origin string) func() {
		if name == originsLine {
			return allDown(toAlone, fromAlone, toOrigin[origin])
		}

		return allDown(lines[name]...)
	}

	return n
}

func allDown(lines ...*netns.Line) (up func()) {
	ups := make([]func(), len(lines))
	for i, l := range lines {
		ups[i] = l.Down()
	}

	return func() {
		for _, up := range ups {
			up()
		}
	}
}
