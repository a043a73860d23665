package agent_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// With its input_timeout, a stall of the machine causes no switch.
const showChannel = "channels: [{name: live/show, inputs: [live/main, live/backup], input_timeout: 3s}]\n"

// awaitFrameOf reads until a viewer gets a frame of an encoder.
func awaitFrameOf(t *testing.T, viewer *mediatest.Client, encoder string) {
	t.Helper()
	if err := viewer.SetReadDeadline(time.Now().Add(agenttest.Timeout)); err != nil {
		t.Fatal(err)
	}
	for got := ""; got != encoder; {
		var err error
		got, _, err = viewer.NextFrame()
		if err != nil {
			t.Fatalf("waiting for a frame of %s: %v", encoder, err)
		}
	}
}

// awaitShow waits until a peer describes live/show in a way.
func awaitShow(t *testing.T, p *agenttest.Peer, what string, holds func(client.Channel) bool) (show client.Channel) {
	t.Helper()
	waittest.Eventually(t, "live/show "+what, func() bool {
		var err error
		show, err = client.New(p.System, "", nil).Channel(t.Context(), "live/show")
		return err == nil && holds(show)
	})
	return show
}

func isOnAir(c client.Channel) bool { return c.State == client.ChannelOnAir }

func TestChannelIsSwitchedAndChangedWhileItRuns(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: showChannel})
	p.StartOrigin(t, origintest.Config{})
	events := p.Watch(t)
	p.Publish(t, "main")
	backup := p.Publish(t, "backup")
	awaitShow(t, p, "is on air", isOnAir)
	viewer := p.Play(t, "show")
	awaitFrameOf(t, viewer, "main")

	runWithNotes(t, p, "channel", "switch", "live/show", "live/backup")
	awaitFrameOf(t, viewer, "backup")
	waittest.Eventually(t, "the event", events.Printed("channel-switched", "live/show", "to live/backup"))
	requireTexts(t, "list", p.MustRun(t, "channel", "list", "-format", "short"), "live/show", "on-air", "PINNED", "peer1")
	_, inputs, _ := p.Run("channel", "inspect", "-format", "short", "live/show") // a long reason adds a note about the width
	requireTexts(t, "inspect", inputs, "1  live/main", "2  live/backup  on-air")
	if p.Metric(t, "srsx_channel_switches_total", `cause="pin"`) != 1 || p.Metric(t, "srsx_channels", `state="on-air"`) != 1 {
		t.Error("the metrics lack the switch or the channel")
	}
	code, _, errs := p.Run("channel", "switch", "live/show", "3")
	agenttest.RequireOneLine(t, "an unknown input", code, command.ExitFailed, errs, "choose 1 (live/main), 2 (live/backup) or auto")

	p.Publish(t, "third")
	p.ReloadWith(t, "channels: [{name: live/show, inputs: [live/third, live/backup], input_timeout: 3s}]", "configuration reloaded")
	awaitShow(t, p, "keeps its pin", func(c client.Channel) bool { return c.Inputs[0].Name == "live/third" && c.Inputs[1].Pinned })
	p.MustRun(t, "channel", "switch", "live/show", "auto")
	backup.Stop()
	awaitFrameOf(t, viewer, "third")

	p.ReloadWith(t, "channels: []", "configuration reloaded")
	waittest.Eventually(t, "the channel's sessions end", func() bool { return p.Metric(t, "srsx_sessions", `kind="channel"`) == 0 })
	p.Publish(t, "show")
}

func TestOnlyTheChannelPublishesUnderItsNameAndRulesAreForClients(t *testing.T) {
	t.Parallel()
	const rules = "access: {publish: [{keys: [studio-key]}], play: [{match: live/show, keys: [ticket-key]}, {allow: none}]}\n"
	p := agenttest.Start(t, agenttest.Options{Config: rules})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "main?key=studio-key")
	rival := p.Publish(t, "show?key=studio-key")
	p.ReloadWith(t, rules+showChannel, "configuration reloaded")
	waittest.Eventually(t, "the earlier encoder is ended", isClosed(rival.Done))

	for _, name := range []string{"show", "show.flv", "show.x", "sh%6Fw"} {
		if _, err := p.TryPublish(t, name+"?key=studio-key"); agenttest.RefusalCode(err) == "" {
			t.Errorf("publish %s: %v; want a refusal", name, err)
		}
	}
	_, err := p.TryPublish(t, "show?key=studio-key")
	requireTexts(t, "the refusal", fmt.Sprint(err), "this stream is a channel")
	for _, path := range []string{"/live/show.flv", "/live/main.flv?key=ticket-key"} {
		if status := p.HTTPStatus(t, path); status != http.StatusForbidden {
			t.Errorf("%s = %d", path, status)
		}
	}
	awaitShow(t, p, "is on air", isOnAir)
	awaitFrameOf(t, p.Play(t, "show?key=ticket-key"), "main?key=studio-key")
}

func TestFirstViewerStartsTheChannelOfDev(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/live/channel.flv", "/live/channel.m3u8"} {
		for _, role := range []string{"proxy", "both"} {
			t.Run(role+path, func(t *testing.T) {
				t.Parallel()
				p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev", "-role", role}})
				requireTexts(t, "list", p.MustRun(t, "channel", "list"), "live/channel", "idle")
				if status := p.HTTPStatus(t, path); status != http.StatusOK {
					t.Errorf("the first request = %d", status)
				}
			})
		}
	}
}

func TestChannelMovesToAnotherPeerWithItsPin(t *testing.T) {
	t.Parallel()
	a, seed := startMember(t, "a", "", "-bootstrap-expect", "1", "-place-timeout", "10s")
	others := make(map[string]*agenttest.Peer)
	for _, name := range []string{"b", "c"} {
		others[name], _ = startMember(t, name, showChannel, "-join", seed, "-non-voter")
	}
	a.StartOrigin(t, origintest.Config{})
	for _, name := range []string{"main", "backup"} {
		waittest.Eventually(t, name+" publishes", func() bool { _, err := a.TryPublish(t, name); return err == nil })
	}
	first := awaitShow(t, a, "is on air", isOnAir).Peer
	if _, err := a.TryPublish(t, "show"); !strings.Contains(fmt.Sprint(err), "is a channel") {
		t.Errorf("publish at a peer whose file lacks the channel: %v", err)
	}
	events := a.Watch(t)
	viewer := a.Play(t, "show")
	awaitFrameOf(t, viewer, "main")
	runWithNotes(t, a, "channel", "switch", "live/show", "2") // after a stall, it warns that the input is not healthy
	awaitFrameOf(t, viewer, "backup")
	waittest.Eventually(t, "the event of another peer", events.Printed("channel-switched", first))

	others[first].Signals <- syscall.SIGTERM
	others[first].Wait(t)
	next := awaitShow(t, a, "has moved", func(c client.Channel) bool { return isOnAir(c) && c.Peer != first })
	if next.Input != "live/backup" || next.Pinned != "live/backup" || others[next.Peer].Metric(t, "srsx_channel_takeovers_total", "planned") != 1 {
		t.Errorf("after the hand-over: %+v", next)
	}
	waittest.Eventually(t, "the event", events.Printed("channel-assigned", first+" stops"))
	runWithNotes(t, a, "channel", "switch", "live/show", "live/main")
	awaitFrameOf(t, viewer, "main")
}

func TestSharedChannelsStayWithinTheNetworksAndShowNoKey(t *testing.T) {
	t.Parallel()
	var reached atomic.Int32
	private := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached.Add(1) }))
	_ = private.Listener.Close()
	var err error
	private.Listener, err = net.Listen("tcp", "127.0.0.2:0")
	if err != nil {
		t.Fatal(err)
	}
	private.Start()
	defer private.Close()
	allowed := httptest.NewServer(http.RedirectHandler(private.URL+"/SECRET1", http.StatusFound))
	defer allowed.Close()
	withInput := func(url string) string {
		return "channels: [{name: live/show, inputs: ['" + url + "/live/SECRET2.flv?token=SECRET3']}]"
	}

	p := agenttest.Start(t, agenttest.Options{Config: "channel-allow: 127.0.0.1"})
	code, _, refusal := p.Run("config", "apply", agenttest.WriteFile(t, withInput(private.URL)))
	agenttest.RequireOneLine(t, "a private input", code, command.ExitFailed, refusal, "inputs[0]: 127.0.0.2 is not in -channel-allow")
	shown := refusal + applyShared(t, p, withInput(allowed.URL))
	awaitShow(t, p, "refuses the redirect", func(c client.Channel) bool { return strings.Contains(c.Inputs[0].Reason, "-channel-allow") })
	if reached.Load() > 0 {
		t.Error("a redirect has led out of -channel-allow")
	}
	var outputs []string
	for _, args := range []string{
		"channel switch live/show " + allowed.URL + "/live/SECRET2.flv?token=SECRET3", "channel switch live/show " + allowed.URL + "/live/SECRET4",
		"channel list", "channel inspect live/show",
		"config show", "config show 1", "config history", "config rollback -yes 0",
	} {
		_, out, errs := p.Run(strings.Fields(args)...)
		outputs = append(outputs, out, errs)
	}
	shown += strings.Join(outputs, "")
	requireTexts(t, "the commands", shown, "/live/*** is pinned", "has no such input", "/live/(hidden)")
	p.ReloadWith(t, withInput(allowed.URL), "configuration reloaded")
	waittest.Eventually(t, "the peer's own channel has no limit", func() bool { return reached.Load() > 0 })
	shown += bundleText(t, p) + p.Log.String()
	if strings.Contains(shown, "SECRET") {
		t.Errorf("a key is shown:\n%s", shown)
	}
}

// bundleText returns all files of the debug bundle.
func bundleText(t *testing.T, p *agenttest.Peer) string {
	t.Helper()
	_, packed := p.Local().Call(t, "GET", "/api/v1/debug?seconds=0", "")
	archive, err := gzip.NewReader(strings.NewReader(packed))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(archive)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
