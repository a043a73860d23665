package httpstream_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"testing"

	"srsx/proxy/httpstream"
	"srsx/test/origintest"
	"srsx/test/proxytest"
	"srsx/test/waittest"
)

// startFaulty runs a peer whose origin has the streams of a victim and of a neighbour.
func startFaulty(t *testing.T) (*peer, *proxytest.Faulty) {
	t.Helper()
	faulty := &proxytest.Faulty{}
	p := startWith(t, setup{
		origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})},
		change: func(c *httpstream.Config) {
			faulty.Opener = c.Opener
			c.Opener = faulty
		},
	})
	p.publish(t, proxytest.Victim)
	p.publish(t, "neighbour")
	return p, faulty
}

// playFLV returns a connection on which media has arrived.
func (p *peer) playFLV(t *testing.T, name string) io.Reader {
	t.Helper()
	_, body := p.raw(t, "GET /live/"+name+".flv HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := io.CopyN(io.Discard, body, 1000); err != nil {
		t.Fatalf("play %s: %v", name, err)
	}
	return body
}

func TestPanicEndsOneLiveBody(t *testing.T) {
	for _, method := range []string{"Count", "Targets"} {
		t.Run(method, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			p, faulty := startFaulty(t)
			neighbour := p.playFLV(t, "neighbour")
			victim := p.playFLV(t, proxytest.Victim)
			faulty.PanicIn(method)
			faulty.Notify(t)
			if _, err := io.Copy(io.Discard, victim); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the victim's connection stays open")
			}
			p.RequireVictimEnded(t, 1)
			if _, err := io.CopyN(io.Discard, neighbour, 1000); err != nil {
				t.Errorf("the neighbour: %v", err)
			}
			recorded.RequireOne(t, "faultySession."+method)
		})
	}
}

// The session that was never opened must not stay in the table, where later requests would find it.
func TestPanicFailsOneHLSRequest(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty := startFaulty(t)
	faulty.PanicIn("Open")
	if got, _, err := p.try(t, http.MethodGet, "/live/victim.m3u8"); err == nil && got.StatusCode < 500 {
		t.Errorf("status %d; want a failure", got.StatusCode)
	}
	waittest.Eventually(t, "the playlist is served", func() bool {
		got, _ := p.do(t, http.MethodGet, "/live/victim.m3u8")
		return got.StatusCode == http.StatusOK
	})
	recorded.RequireOne(t, "Faulty).Open")
}

func TestPanicEndsOneHLSSessionBetweenRequests(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	faulty := &proxytest.Faulty{}
	p := startWith(t, setup{
		origins: []*origintest.Origin{origintest.Start(t, origintest.Config{Script: answer(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, listing("a.ts"))
		})})},
		change: func(c *httpstream.Config) {
			faulty.Opener = c.Opener
			c.Opener = faulty
			c.HoldTime = testTimeout
		},
	})
	p.read(t, "/live/neighbour.m3u8")
	p.read(t, "/live/victim.m3u8")
	faulty.PanicIn("Origin")
	faulty.Notify(t)
	p.RequireVictimEnded(t, 1)
	recorded.RequireOne(t, "faultySession.Origin")
}

func TestPanicBeforeALiveBodyEndsTheSession(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty := startFaulty(t)
	faulty.PanicIn("Dial")
	if _, _, err := p.try(t, http.MethodGet, "/live/victim.flv"); err == nil {
		t.Error("the victim got a response")
	}
	p.RequireVictimEnded(t, 0)
	recorded.RequireOne(t, "faultySession.Dial")
}
