//go:build full

package real

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/test/kit/clips"
	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

// TestWholeHostsFailInTurn checks the rows of promises.md for hosts. The stream is always on the origin of the host that goes.
func TestWholeHostsFailInTurn(t *testing.T) {
	for _, size := range []int{2, 3} {
		for row, fail := range map[string]func(*rackHost){powerRow: (*rackHost).losePower, rebootRow: (*rackHost).shutDown} {
			t.Run(fmt.Sprintf("%d/%s", size, row), func(t *testing.T) {
				r := newRack(t, size)

				for _, h := range r.hosts {
					hadAddress := r.showThrough(h, "live/first-"+h.name, row, fail)
					if hadAddress { // now its clients are at a peer that stays
						r.showThrough(h, "live/second-"+h.name, row, fail)
					}
				}
			})
		}
	}
}

// showThrough judges a show during which a host goes and comes back.
func (r *rack) showThrough(h *rackHost, path, row string, fail func(*rackHost)) (hadAddress bool) {
	t := r.t
	clip := clips.Make(t, clips.Plain(), clipLength)
	front := []server{{Ports: peertest.PortsAt(sharedHost{}), name: sharedAddress, kind: realorigin.SRS, path: path}}
	bySRT := &encoder{servers: slices.Clone(front), protocol: srt, clip: clip} // SRS plays by SRT only what comes by SRT
	bySRT.servers[0].path += "-srt"
	s := &show{origin: realorigin.Program{Kind: realorigin.SRS}}
	p := &performance{show: s, t: t, encoder: &encoder{servers: front, protocol: rtmp, clip: clip}}

	ctx, cancel := context.WithCancel(t.Context())
	ctx = withSeat(ctx, impatientHost{r.clients}, line{})

	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()

	h.runForOtherOrigins("drain -keep -yes")
	for _, e := range []*encoder{p.encoder, bySRT} {
		clients.Go(func() { e.run(withSeat(ctx, r.clients, line{})) })
		h.await("srsx placement list -format short", e.servers[0].path+" +$(hostname) +yes")
	}
	h.runForOtherOrigins("ready")
	time.Sleep(2 * clip.GOP)

	for _, by := range []protocol{rtmp, flv, ts, hls, srt, webRTC} {
		v := &viewer{servers: front, protocol: by, place: atProxy, kind: clip.Kind}
		if by == srt {
			v.servers = bySRT.servers
		}

		p.viewers = append(p.viewers, v)
		clients.Go(func() { v.run(ctx) })
	}
	time.Sleep(3 * clip.GOP)

	hadAddress = h.hasAddress()
	t.Logf("%s %s goes; it has the address: %t; %s", clock(), h.name, hadAddress, h.run("srsx status | grep ^peers"))
	p.began = time.Now()
	fail(h)
	time.Sleep(20 * time.Second) // longer than any promised pause

	t.Logf("%s %s boots", clock(), h.name)
	h.boot()
	r.awaitWhole()
	time.Sleep(2 * clip.GOP)

	p.ended = time.Now()
	cancel()
	clients.Wait()
	r.logForgottenPlayer(path)
	p.requireRow(row)

	return hadAddress
}

// logForgottenPlayer names a cause of a long pause that lies in SRS before 7.0.127; see origins.md. It excuses nothing.
func (r *rack) logForgottenPlayer(path string) {
	for _, h := range r.hosts {
		if forgetsPlayer(h.srs.Output(), path) {
			r.t.Logf("SRS on %s has forgotten a WebRTC viewer that came before the encoder", h.name)
		}
	}
}

func (h *rackHost) runForOtherOrigins(command string) {
	for _, other := range h.rack.hosts {
		if other != h {
			h.run("srsx origin " + command + " " + other.name)
		}
	}
}

func (p *performance) requireRow(row string) {
	gop := p.encoder.clip.GOP
	p.t.Logf("encoder: %v", p.encoder.cuts)

	for _, v := range p.viewers {
		p.notes = nil
		p.watch(v)
		got := p.experience(v, nil)
		p.t.Logf("%s: %.1f s lost, a pause of %.1f s", v.protocol, got[lost], got[pause])

		promised := cell.FindStringSubmatch(readPromises(p.t)[row][v.protocol])
		if got[noMedia] > 0 || got[lost] > amount(promised[1], gop).Seconds() || got[pause] > amount(promised[2], gop).Seconds() {
			p.t.Errorf("%s is promised %s; last error: %v\n%s", v.protocol, promised[0], v.lastError, strings.Join(p.notes, "\n"))
		}
	}
}

// sharedHost is the host that has the address now.
type sharedHost struct{ peertest.Host }

func (sharedHost) IP() string { return sharedAddress }

// impatientHost has players that give up after 5 s of silence. Nothing else tells them that a host has lost power.
type impatientHost struct{ *netns.Host }

func (h impatientHost) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := h.Host.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}

	return impatientConn{conn}, nil
}

type impatientConn struct{ net.Conn }

func (c impatientConn) Read(p []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(5 * time.Second))

	return c.Conn.Read(p)
}

func TestWholeHostsAreReplacedWithTheirKeys(t *testing.T) {
	for _, size := range []int{2, 3} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			r := newRack(t, size)
			r.hosts[0].run("srsx key create live/studio -strict")

			for i, old := range r.hosts {
				hadOnlyVote := size == 2 && strings.Contains(old.run("srsx status | grep ^peers"), "the leader is "+old.name)
				old.losePower()
				r.hosts[i] = r.install(old.name)
				r.hosts[i].boot()

				if hadOnlyVote {
					other := r.hosts[1-i]
					other.await("srsx status", "this peer works alone")
					other.await("srsx status", "origins +1 of")
					r.hosts[i].await("curl -s -o /dev/null -w '%{http_code}' 127.0.0.1:18080/live/studio.flv", "503")

					other.stop(other.srsx)
					other.follow("If the other of two hosts works alone")
					other.startPeer()
				}

				r.awaitWhole()
				r.hosts[i].await("srsx key list", "live/studio")
			}
		})
	}
}

func TestGuideHasTheRecipeOfKeepalived(t *testing.T) {
	recipe := blocksUnder(t, "../../docs/reference/encoders.md", "keepalived")[1]

	if !strings.HasSuffix(blocksUnder(t, hostsGuide, "The address")[0], recipe) {
		t.Errorf("%s must have this file of encoders.md:\n%s", hostsGuide, recipe)
	}
}
