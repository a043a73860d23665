package agent_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/cameratest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

const allowCameras = "channel-allow: 127.0.0.1\n"

func TestCameraIsAddedCorrectedAndRemoved(t *testing.T) {
	t.Parallel()
	cam := cameratest.Start(t, cameratest.Config{Sound: &format.G711{PayloadTyp: 8, SampleRate: 8000, ChannelCount: 1}})
	p := agenttest.Start(t, agenttest.Options{Config: allowCameras})
	p.StartOrigin(t, origintest.Config{})

	wrong := strings.Replace(cam.Address, cameratest.Password, cameratest.Password+"2", 1)
	code, refused, _ := p.Run("channel", "add", "live/show", wrong, "-on-demand")
	requireTexts(t, "a wrong password", refused, "refuses the login", "do: correct the user and the password")
	awaitShow(t, p, "is idle, and still says why it failed", func(c client.Channel) bool {
		return c.State == client.ChannelIdle && strings.Contains(c.Inputs[0].Warning, "refuses the login")
	})
	if code != command.ExitFailed || cam.Refusals.Load() != 1 {
		t.Errorf("exit code %d after %d logins; want 1 and 1", code, cam.Refusals.Load())
	}

	_, added, warnings := p.Run("channel", "add", "live/show", "@"+agenttest.WriteFile(t, "\ufeff"+cam.Address+"\r\n"))
	requireTexts(t, "add", added+warnings, "answers with H.264 and G.711", "/live/show.m3u8", "replaces the earlier channel")

	viewer := p.Play(t, "show")
	_ = viewer.SetReadDeadline(time.Now().Add(agenttest.Timeout))
	for range 10 {
		got, err := viewer.NextTag()
		if err != nil || got.Type == mediatest.TypeAudio {
			t.Fatalf("at SRS, the viewer gets a tag of type %d, %v; want no sound", got.Type, err)
		}
	}

	_, inspected, _ := p.Run("channel", "inspect", "live/show", "-format", "json")
	requireTexts(t, "inspect", inspected, "the origin does not take G.711")
	if shown := refused + added + warnings + inspected; strings.Contains(shown, cameratest.Password) {
		t.Errorf("the password is in\n%s", shown)
	}

	p.MustRun(t, "channel", "remove", "live/show")
	waittest.Eventually(t, "the camera is free", func() bool { return cam.Connections.Load() == 0 })
}

func TestReplacedCameraEndsThePublication(t *testing.T) {
	t.Parallel()
	cam := cameratest.Start(t, cameratest.Config{})
	p := agenttest.Start(t, agenttest.Options{Config: allowCameras})
	o := p.StartOrigin(t, origintest.Config{})

	for n, address := range []string{cam.Address, cam.Address + "?other"} {
		p.Run("channel", "add", "live/show", address, "-no-try") // the second warns
		waittest.Eventually(t, "the camera has its own publication", func() bool { return len(o.Seen("publish")) > n })
	}
}

func TestCameraFromStandardInputWithUnknownSound(t *testing.T) {
	t.Parallel()
	cam := cameratest.Start(t, cameratest.Config{Sound: &format.G722{}})
	p := agenttest.Start(t, agenttest.Options{Config: allowCameras})
	p.StartOrigin(t, origintest.Config{})

	var out strings.Builder
	agenttest.Main(t.Context(), command.Process{
		Args: []string{"srsx", "channel", "add", "-addr", p.System, "live/show", "-"}, Env: agenttest.NoEnv,
		Stdin: strings.NewReader(cam.Address + "\n"), Stdout: &out, Stderr: &out,
	})
	requireTexts(t, "add", out.String(), "answers with H.264.", "srsx cannot read G.722", "to AAC")
}

func TestChannelsThatCannotBeAddedOrRemoved(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: showChannel})
	cam := cameratest.Start(t, cameratest.Config{})

	for args, want := range map[string]string{
		"add cams/door " + cam.Address:                     "not in -channel-allow; add its network",
		"add cams/door rtsp://admin:12#secret@camera/a":    "%23",
		"add cams/door rtsp://admin:12/secret@127.0.0.1/a": "not in -channel-allow",
		"add " + cam.Address + " cams/door":                "CHANNEL is not",
		"add cams/door in/a in/b " + cam.Address:           "stray argument",
		"add cams/door admin:secret@127.0.0.1/a.mp4":       "start it with rtsp://",
		"add cams/door admin:1/?secret@127.0.0.1":          "start it with rtsp://",
		"add cams/door localhost:554/a":                    "start it with rtsp://",
		"add cams/door 127.0.0.1/a":                        "start it with rtsp://",
		"add cams/door @" + cam.Address:                    "no such file",
		"add admin:secret@127.0.0.1/a in/a":                "want app/name",
		cam.Address:                                        "no command",
		"add live/show in/a":                               "change it there",
		"add live/show.1 in/a":                             "in place of the dot",
		"add live/main live/show":                          "makes a loop",
		"remove live/show":                                 "remove it there",
		"remove cams/door":                                 "not found",
	} {
		code, _, errs := p.Run(strings.Fields("channel " + args)...)
		if code == 0 || !strings.Contains(errs, want) || strings.Contains(errs, cameratest.Password) {
			t.Errorf("%s: exit code %d, %q; want %q", args, code, errs, want)
		}
	}

	_, answer := p.Local().Call(t, "PUT", "/api/v1/channels/__defaultVhost__/cams/door", fmt.Sprintf(`{"inputs": ["in/a"], %q: 1}`, cam.Address))
	if strings.Contains(answer+p.Log.String(), ":"+cameratest.Password) {
		t.Errorf("the password is in the log, or in the answer %s", answer)
	}

	request := client.ChannelRequest{Inputs: []string{"@" + agenttest.WriteFile(t, "in/a")}}
	_, _, err := client.New(p.System, "", nil).AddChannel(t.Context(), "cams/door", request)
	requireTexts(t, "a file of the peer", fmt.Sprint(err), "reads no @FILE")
}

func TestAddedChannelsOutlastEachOtherAndTheConfiguration(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	api := client.New(p.System, "", nil)

	var applications sync.WaitGroup
	for n := range 16 { // two for each name
		applications.Go(func() {
			_, _, err := api.AddChannel(t.Context(), fmt.Sprint("cams/", n/2), client.ChannelRequest{Inputs: []string{fmt.Sprint("in/", n)}, OnDemand: true})
			if err != nil {
				t.Error(err)
			}
		})
	}
	applications.Wait()

	sameName := agenttest.WriteFile(t, "channels: [{name: cams/0, inputs: [in/other]}]")
	var shown strings.Builder
	for _, args := range [][]string{{"config", "apply", sameName}, {"config", "rollback", "-yes", "0"}, {"reload"}} {
		code, _, errs := p.Run(args...)
		shown.WriteString(errs)

		channels, total, err := api.ListChannels(t.Context(), 0, 0)
		if code != 0 || total != 8 || !channels[0].OnDemand {
			t.Fatalf("after %v (%s): %v, %v", args, errs, channels, err)
		}
	}
	requireTexts(t, "apply", shown.String(), "has no effect until you run srsx channel remove cams/0")
}

func TestChannelAddCallsNoSlowCameraBroken(t *testing.T) {
	t.Parallel()
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"code":0,"data":{"display":"cams/door","inputs":[{"name":"rtsp://camera/***","state":"connecting"}]}}`)
	}))
	defer peer.Close()

	_, out, errs := agenttest.Run("channel", "add", "-addr", peer.URL, "cams/door", "rtsp://camera/a")
	requireTexts(t, "add", out+errs, "is still connecting", "has no media yet")
}
