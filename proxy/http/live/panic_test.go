package live_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"testing"

	"srsx/test/kit/httpporttest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
)

// playFLV returns a connection on which media has arrived.
func playFLV(t *testing.T, p *httpporttest.Peer, name string) io.Reader {
	t.Helper()
	_, body := p.Raw(t, "GET /live/"+name+".flv HTTP/1.1\r\nHost: h\r\n\r\n")
	if _, err := io.CopyN(io.Discard, body, 1000); err != nil {
		t.Fatalf("play %s: %v", name, err)
	}
	return body
}

func TestPanicEndsOneLiveBody(t *testing.T) {
	for _, method := range []string{"Count", "Targets"} {
		t.Run(method, func(t *testing.T) {
			recorded := proxytest.ExpectPanics(t)
			p, faulty := httpporttest.StartFaulty(t)
			neighbour := playFLV(t, p, "neighbour")
			victim := playFLV(t, p, routertest.Victim)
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

func TestPanicBeforeALiveBodyEndsTheSession(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	p, faulty := httpporttest.StartFaulty(t)
	faulty.PanicIn("Dial")
	if _, _, err := p.Try(t, http.MethodGet, "/live/victim.flv"); err == nil {
		t.Error("the victim got a response")
	}
	p.RequireVictimEnded(t, 0)
	recorded.RequireOne(t, "faultySession.Dial")
}
