package rtmp_test

import (
	"io"
	"testing"

	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
)

// startFaulty runs a peer with a neighbour's stream. requireNeighbour plays that stream.
func startFaulty(t *testing.T, change func(*rtmp.Config)) (p *peer, faulty *routertest.Faulty, requireNeighbour func()) {
	t.Helper()
	faulty = &routertest.Faulty{}
	p = start(t, origintest.Script{}, func(c *rtmp.Config) {
		faulty.Opener = c.Opener
		c.Opener = faulty
		if change != nil {
			change(c)
		}
	})
	p.publish(t, "neighbour")
	return p, faulty, func() {
		t.Helper()
		if err := p.firstFrame(t, "neighbour"); err != nil {
			t.Errorf("the neighbour: %v", err)
		}
	}
}

func requireClosed(t *testing.T, c *rtmpwire.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, c.Conn); isTimeout(err) {
		t.Error("the victim's connection stays open")
	}
}

func TestPanicEndsOneCommandPhase(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty, requireNeighbour := startFaulty(t, nil)
	faulty.PanicIn("Open")
	c := p.dialWire(t)
	send(t, c, connectCommand(), command("createStream", 2, 0), command("publish", 3, 1, routertest.Victim))
	requireClosed(t, c)
	requireNeighbour()
	recorded.RequireOne(t, "Faulty).Open")
}

func TestPanicEndsOneRelayedSession(t *testing.T) {
	for name, method := range map[string]string{"on the loop": "Count", "in the follower": "Targets"} {
		t.Run(name, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			p, faulty, requireNeighbour := startFaulty(t, nil)
			c := p.dialWire(t)
			send(t, c, connectCommand(), command("createStream", 2, 0))
			send(t, c, command("publish", 4, 1, routertest.Victim))
			requireStatuses(t, c, "Publish.Start")
			frame := &rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: rtmpwire.CSIDVideo, StreamID: 1, Body: []byte{0x17, 1, 0, 0, 0}}
			_ = c.Send(frame)
			faulty.AwaitWatch(t)

			faulty.PanicIn(method)
			_ = c.Send(frame)
			if method == "Targets" {
				faulty.Notify(t)
			}
			requireClosed(t, c)
			p.RequireVictimEnded(t, 1)
			requireNeighbour()
			recorded.RequireOne(t, "faultySession."+method)
		})
	}
}

func TestPanicEndsOnePullAndItsViewer(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty, requireNeighbour := startFaulty(t, asEdge(t))
	faulty.PanicIn("Dial")
	if err := p.firstFrame(t, routertest.Victim); err == nil {
		t.Error("the victim plays")
	}
	p.RequireVictimEnded(t, 1)
	requireNeighbour()
	recorded.RequireOne(t, "faultySession.Dial")
}

func TestPanicBeforeTheRelayEndsTheSession(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty, requireNeighbour := startFaulty(t, nil)
	faulty.PanicIn("Dial")
	if err := p.firstFrame(t, routertest.Victim); err == nil {
		t.Error("the victim plays")
	}
	p.RequireVictimEnded(t, 1)
	requireNeighbour()
	recorded.RequireOne(t, "faultySession.Dial")
}
