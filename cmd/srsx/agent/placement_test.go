package agent_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

const one = "__defaultVhost__/live/one"

func TestTheFirstPlacementWins(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for _, id := range []string{"o1", "o2"} {
		p.StartOrigin(t, origintest.Config{Server: id})
	}
	const viewers = 10
	var racing sync.WaitGroup
	for range viewers {
		racing.Go(func() {
			client, err := p.Connect(t, "")
			if err == nil {
				t.Cleanup(client.Close)
				err = client.Play("one")
			}
			if err != nil {
				t.Errorf("play: %v", err)
			}
		})
	}
	racing.Go(func() {
		if _, err := p.TryPublish(t, "one"); err != nil {
			t.Errorf("publish: %v", err)
		}
	})
	racing.Wait()
	var data struct{ Sessions []struct{ Origin string } }
	p.Get(t, "/api/v1/sessions", &data)
	if len(data.Sessions) != viewers+1 {
		t.Fatalf("%d sessions; want %d", len(data.Sessions), viewers+1)
	}
	for _, s := range data.Sessions {
		if s.Origin != data.Sessions[0].Origin {
			t.Errorf("sessions are on %s and %s; want one origin", s.Origin, data.Sessions[0].Origin)
		}
	}
	if got := p.Placements(t)[one]; got.Sessions != viewers+1 || !got.Publishing {
		t.Errorf("placement = %+v; want it published with %d sessions", got, viewers+1)
	}
}

func TestAViewerMayComeBeforeThePublisher(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for _, id := range []string{"o1", "o2"} {
		p.StartOrigin(t, origintest.Config{Server: id})
	}
	viewer := p.Play(t, "one")
	before := p.Placements(t)[one]
	if before.Publishing || before.Sessions != 1 {
		t.Errorf("placement = %+v; want it held by the viewer", before)
	}
	p.Publish(t, "one")
	agenttest.RequireFrames(t, viewer, "one")
	if after := p.Placements(t)[one]; after.Origin != before.Origin || after.Epoch != before.Epoch || !after.Publishing {
		t.Errorf("placement = %+v; want that of the viewer, %+v, published", after, before)
	}
}

func TestPlacementExpiresTenSecondsAfterLastSession(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-publisher-grace", "0"}})
	o := p.StartOrigin(t, origintest.Config{Server: "o1"})
	free := func() bool { return p.Placements(t)[one].Sessions == 0 }
	first := p.Publish(t, "one")
	epoch := p.Placements(t)[one].Epoch
	first.Stop()
	waittest.Eventually(t, "the session is gone", free)
	second := p.Publish(t, "one") // before it expires
	if got := p.Placements(t)[one]; got.Epoch != epoch {
		t.Errorf("epoch = %d; want the placement to go on as %d", got.Epoch, epoch)
	}
	viewer := p.Play(t, "one")
	second.Stop()
	waittest.Eventually(t, "one session is left", func() bool { return p.Placements(t)[one].Sessions == 1 })
	if got := p.Placements(t)[one]; got.Publishing {
		t.Errorf("placement = %+v; want it not published", got)
	}
	start := time.Now()
	viewer.Close()
	waittest.Eventually(t, "the last session is gone", free)
	waittest.Eventually(t, "the placement is gone", func() bool { return len(p.Placements(t)) == 0 })
	if waited := time.Since(start); waited < 9*time.Second || waited > 15*time.Second {
		t.Errorf("it went after %s; want 10s", waited)
	}
	if n := p.Metric(t, "srsx_placements") + p.Metric(t, "srsx_sessions") + p.Metric(t, "srsx_origin_streams"); n != 0 {
		t.Errorf("placements, sessions and streams of the origin sum up to %v; want 0", n)
	}
	waittest.Eventually(t, "the origin is left alone", func() bool { return o.Streams() == 0 })
}

func TestStreamOfDeadOriginIsPlacedAgain(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-ttl", "1h"}}) // the failed dial must trigger it
	origins := make(map[string]*origintest.Origin)
	for _, id := range []string{"o1", "o2"} { // one heartbeat each: a late one would revive the origin
		origins[id] = p.StartOrigin(t, origintest.Config{Server: id, Interval: time.Minute})
	}
	events := p.Watch(t)
	p.Publish(t, "one")
	dead := p.OriginOf(t, "live/one")
	origins[dead].Kill()
	waittest.Eventually(t, "the encoder goes on", func() bool { return origins[agenttest.OtherOrigin(dead)].Publishing("live/one") })
	if got := p.OriginOf(t, "live/one"); got != agenttest.OtherOrigin(dead) {
		t.Errorf("the stream is on %s; want %s", got, agenttest.OtherOrigin(dead))
	}
	waittest.Eventually(t, "the event", events.Printed("replaced", "live/one "+agenttest.OtherOrigin(dead)+" from "+dead, "origin down"))
	if got := p.State(t, dead); got != "down" {
		t.Errorf("the dead origin is %s", got)
	}
	for i := range 5 {
		name := fmt.Sprint("new", i)
		p.Publish(t, name)
		if got := p.OriginOf(t, "live/"+name); got == dead {
			t.Errorf("a new stream was placed on the dead origin")
		}
	}
}

// Sessions continue while their origin is marked down.
func TestBookkeepingCutsNoSession(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-ttl", waittest.Short.String()}})
	o := origintest.Start(t, origintest.Config{})
	media := o.RTMP()
	// Probes go to a separate API server, which the test stops.
	api := httptest.NewServer(http.NotFoundHandler())
	defer api.Close()
	beat := fmt.Sprintf(`{"ip":"127.0.0.1","server":"o1","service":"1","pid":"1","rtmp":[%q],"api":[%q]}`, media, api.Listener.Addr())
	if status, body := p.Local().Call(t, "POST", agenttest.RegisterPath, beat); status != http.StatusOK {
		t.Fatalf("register = %d %s", status, body)
	}
	p.Publish(t, "one")
	viewer := p.Play(t, "one")
	api.Close()
	waittest.Eventually(t, "the origin is down", func() bool { return p.State(t, "o1") == "down" })
	agenttest.RequireFrames(t, viewer, "one")
}

func TestMoveKeepsTheSessions(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	origins := map[string]*origintest.Origin{
		"o1": p.StartOrigin(t, origintest.Config{Server: "o1"}), "o2": p.StartOrigin(t, origintest.Config{Server: "o2"}),
	}
	p.Publish(t, "one")
	p.Publish(t, "two")
	viewer := p.Play(t, "one")
	to := agenttest.OtherOrigin(p.OriginOf(t, "live/one"))
	p.MustRun(t, "placement", "move", "live/one", "-to", to)
	waittest.Eventually(t, "both have moved", func() bool { return p.Metric(t, "srsx_sessions_moved_total") == 2 })
	agenttest.RequireFrames(t, viewer, "one")
	agenttest.RequireFrames(t, p.Play(t, "one"), "one")
	waittest.Eventually(t, "the encoder is on "+to+" alone", func() bool {
		return origins[to].Publishing("live/one") && !origins[agenttest.OtherOrigin(to)].Publishing("live/one")
	})
	if ended := p.Logged("session ended"); len(ended) > 0 {
		t.Errorf("the move ended sessions: %v", ended)
	}
	code, _, errs := p.Run("placement", "move", "live/one", "-to", "unknown")
	agenttest.RequireOneLine(t, "move to unknown", code, command.ExitFailed, errs, "unknown")
}

func TestWithoutAnOriginTheRefusalSaysWhy(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-place-timeout", "100ms"}})
	_, err := p.TryPublish(t, "one")
	if agenttest.RefusalCode(err) != "NetStream.Publish.Rejected" || !strings.Contains(err.Error(), "no origin available") {
		t.Errorf("publish = %v; want the reason", err)
	}
	client := p.Local().Client
	response, err := client.Get("http://" + p.HTTP + "/live/one.flv")
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" {
		t.Errorf("HTTP = %s, Retry-After %q; want 503 with one", response.Status, response.Header.Get("Retry-After"))
	}
	if status, _ := p.Local().Call(t, "GET", "/readyz", ""); status != http.StatusOK {
		t.Errorf("readyz = %d; want 200: origins do not count", status)
	}
	if got := p.Metric(t, "srsx_refusals_total", `reason="no origin available"`); got != 2 {
		t.Errorf("refusals counted = %v; want 2", got)
	}
}
