package operator_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// publishAt publishes live/name straight to an origin.
func publishAt(t *testing.T, o *origintest.Origin, name string) *mediatest.Client {
	t.Helper()
	client, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: o.RTMP(), TCURL: "rtmp://h/live"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	if err := client.Publish(name); err != nil {
		t.Fatal(err)
	}
	return client
}

// expect runs a command and checks its exit code and its output on both streams.
func expect(t *testing.T, p *agenttest.Peer, line string, wantCode int, want string) {
	t.Helper()
	code, out, errs := p.Run(strings.Fields(line)...)
	if got := strings.Join(strings.Fields(out+" "+errs), " "); code != wantCode || !strings.Contains(got, want) {
		t.Errorf("%s: exit %d, %q; want %d, %q", line, code, got, wantCode, want)
	}
}

func TestAFoundStreamIsShownAndCannotMove(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	first := p.StartOrigin(t, origintest.Config{Server: "o1", ListStreams: true})
	second := p.StartOrigin(t, origintest.Config{Server: "o2", ListStreams: true})
	encoder := publishAt(t, first, "own")
	expect(t, p, "origin drain o1 -wait -timeout 1ms", 1, "still has 1 stream") // even before it is found
	waiting := p.RunBackground("origin", "drain", "o1", "-wait")
	waittest.Eventually(t, "the stream is found", func() bool { return len(p.Placements(t)) == 1 })
	publishAt(t, second, "own")

	expect(t, p, "placement list", 0, "PLACED_AT SOURCE COPIES")
	expect(t, p, "placement list", 0, " origin -")
	expect(t, p, "placement get live/own", 0, `"cannot_move": "it came to its origin without srsx"`)
	expect(t, p, "placement explain live/own -format json", 0, "because it came to that origin without srsx")
	expect(t, p, "placement move live/own -to o2", 1, "without srsx")
	expect(t, p, "plan drain o1", 0, "1 stream: 1 to no origin")
	expect(t, p, "origin drain o1 -wait -skip-found", 0, "cannot move: live/own")
	waittest.Eventually(t, "the drain says why it waits", func() bool { return strings.Contains(waiting.Stderr.String(), "live/own stays: ") })
	waittest.Eventually(t, "doctor sees both", func() bool {
		_, out, _ := p.Run("doctor", "-format", "json")
		return strings.Contains(out, "o2 also has a publisher of live/own") && strings.Contains(out, "o1 is not empty yet")
	})
	encoder.Close()
	waittest.Eventually(t, "the origin is empty", waiting.Printed("0 streams left"))
	if code := <-waiting.Done; code != 0 {
		t.Errorf("exit %d", code)
	}
}

func TestDrainWithKeepOrADeadlineDoesNotWaitForFoundStreams(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	publishAt(t, p.StartOrigin(t, origintest.Config{Server: "o1", ListStreams: true}), "own")
	waittest.Eventually(t, "the stream is found", func() bool { return len(p.Placements(t)) == 1 })
	expect(t, p, "origin drain o1 -keep -wait -timeout 1m", 0, "0 streams left")
	expect(t, p, "origin inspect o1", 0, `"moving": false`)
	expect(t, p, "origin drain o1 -deadline 1ms -wait -timeout 1m", 0, "0 streams left")
}

func TestDrainThatIsInterruptedStillNamesTheClientsThatWereCut(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	first := p.StartOrigin(t, origintest.Config{Server: "o1", ListStreams: true})
	p.Publish(t, "cam")
	agenttest.RequireFrames(t, p.Play(t, "cam"), "cam")
	publishAt(t, first, "own") // it never leaves
	p.StartOrigin(t, origintest.Config{Server: "o2", Script: origintest.Script{DenyPlay: true}})
	waiting := p.RunBackground("origin", "drain", "o1", "-wait")
	waittest.Within(t, time.Minute, "the player is cut", func() bool {
		var cut struct{ Total int }
		p.Get(t, "/api/v1/origins/o1/cuts", &cut)
		return cut.Total == 1
	})
	waiting.Signals <- os.Interrupt
	if code := <-waiting.Done; code != 1 || !waiting.Printed("cut: rtmp player")() {
		t.Errorf("exit %d, %q; want 1 and the player", code, waiting.Stdout)
	}
}

func TestReadyWaitsForTheNewRun(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	o := origintest.Start(t, origintest.Config{Server: "o1", ListStreams: true, Interval: time.Hour})
	register := func() {
		beat, _ := json.Marshal(o.Heartbeat())
		if status, answer := p.Local().Call(t, "POST", "/api/v1/srs/register", string(beat)); status != 200 {
			t.Fatal(answer)
		}
	}
	register()
	p.MustRun(t, "origin", "drain", "o1", "-wait")
	o.Kill()
	expect(t, p, "origin ready o1 -timeout 1s", command.ExitUsage, "-timeout needs -wait")
	expect(t, p, "origin ready o1 -wait -timeout 1ms", 1, "does not answer")
	o.Restart(t)
	expect(t, p, "origin ready o1 -wait -timeout 1ms", 1, "not registered yet")
	expect(t, p, "origin inspect o1", 0, `"state": "draining"`)
	register()
	expect(t, p, "origin ready o1 -wait -timeout 1m", command.ExitOK, "") // it may say that it waits
	expect(t, p, "origin inspect o1", 0, `"state": "up"`)
}
