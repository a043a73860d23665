//go:build full

package real

import (
	"net"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/playertest"
)

// strictPlayers are VLC, GStreamer and Shaka Player beside the last viewer of a show on loopback. They are
// promised the same pauses.
type strictPlayers map[*playertest.Player]*viewer

func (all strictPlayers) join(p *performance) {
	time.Sleep(vlcDelay - 5*time.Second) // so that they start as far behind as in a long stream

	v := p.viewers[len(p.viewers)-1]
	desktop := netns.New(p.t).Host(p.t)
	from := v.servers[0]
	from.Ports = &peertest.Ports{HTTP: forward(p.t, desktop, desktop.IP(), &net.Dialer{}, from.HTTP)}

	all[playertest.VLC(p.t, desktop, from.playlist())] = v
	all[playertest.GStreamer(p.t, desktop, from.playlist())] = v
	all[playertest.Shaka(p.t, v.servers[0].playlist())] = v

	deadline := time.Now().Add(time.Minute)
	for player := range all {
		for !player.HasPlayed() {
			if player.Err() != nil || time.Now().After(deadline) {
				p.t.Fatalf("%s does not start: %v", player.Name, player.Err())
			}

			time.Sleep(reloadInterval)
		}
	}
}

func (all strictPlayers) check(p *performance) {
	for player, v := range all {
		longest := player.Still(p.began, p.ended)
		p.note("%s in %s: still for %.2f s", v, player.Name, longest.Seconds())

		limit := p.promises.to(v, p.show).pause
		if longest > limit || player.Err() != nil {
			p.t.Errorf("BROKEN PROMISE: %s in %s: still for %v; at most %v promised (error: %v)", v, player.Name, longest, limit, player.Err())
		}
	}
}

// The players need an idle machine, so only make explore runs these shows, and one at a time.
func TestStrictPlayers(t *testing.T) {
	shows := make(map[string]show)
	for name, e := range map[string]event{"crash": {action: killOrigin}, "hang": {action: hangOrigin}, "drain": {action: drain}} {
		s := simple("plain", rtmp, e)
		s.only = []protocol{hls}
		shows[name+"-proxy"] = s

		s.edge = true
		shows[name+"-edge"] = s
	}

	for _, origin := range origins(t) {
		for name, s := range shows {
			t.Run(origin.Name+"-"+name, func(t *testing.T) {
				s.origin = origin
				s.guests = strictPlayers{}

				run(t, s, "-run "+t.Name())
			})
		}
	}
}
