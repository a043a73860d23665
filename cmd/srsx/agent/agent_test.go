package agent_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// keepAliveClient has its own transport, because closing any httptest.Server closes the idle
// connections of the default one.
var keepAliveClient = &http.Client{Transport: &http.Transport{}, Timeout: agenttest.Timeout}

func TestListenersAreAdvertisedAtReachableAddresses(t *testing.T) {
	t.Parallel()
	for rtc, want := range map[string]string{"127.0.0.2:0": " 127.0.0.2 ", ":0": " 127.0.0.3 "} {
		p := startHookedPeer(t, "-rtc", rtc, "-api", "127.0.0.3:0")
		response, err := keepAliveClient.Post("http://"+p.API+"/live/mine/whip", "application/sdp", strings.NewReader(testSDP))
		if err != nil {
			t.Fatal(err)
		}
		answer, _ := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if !bytes.Contains(answer, []byte(want)) {
			t.Errorf("-rtc %s: the answer is %q; want a candidate at%s", rtc, answer, want)
		}
		if ports := requireHTTP(t, http.StatusOK, http.MethodGet, p.System+"/console/ports.json", ""); !strings.Contains(ports, `"hosts":{"api":"127.0.0.3"}`) {
			t.Errorf("the console gets %s", ports)
		}
	}
}

func TestOnePeerCarriesRealStreams(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev", "-api", "off"}})
	encoder := p.Publish(t, "mine?token=secret")
	client := p.Local().Client
	response, err := client.Get("http://" + p.HTTP + "/live/mine.flv?token=secret")
	if err != nil {
		t.Fatal(err)
	}
	tags, err := mediatest.NewFLVReader(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for frames := 0; frames < 30; {
		tag, err := tags.Next()
		if err != nil {
			t.Fatal(err)
		}
		if name, _, ok := mediatest.PatternFrame(tag); ok && strings.HasPrefix(name, "mine") {
			frames++
		}
	}
	_ = response.Body.Close()
	if out := p.MustRun(t, "placement", "get", "live/mine", "-format", "json"); !strings.Contains(out, `"publishing":true`) {
		t.Errorf("placement get = %s; want it published", out)
	}
	encoder.Stop()
	p.Signals <- syscall.SIGTERM
	if code := p.Wait(t); code != command.ExitOK {
		t.Errorf("exit code = %d; want %d", code, command.ExitOK)
	}
	if strings.Contains(p.Log.String(), "secret") {
		t.Error("the log contains a token")
	}
	for _, want := range []string{"rtmp://127.0.0.1:", "/live/demo.flv", "/live/demo.m3u8", "ffmpeg -re"} {
		if !strings.Contains(p.Stdout.String(), want) {
			t.Errorf("-dev prints %s; want %q in it", p.Stdout, want)
		}
	}
}

func TestPortInUseErrorNamesPortAndFlag(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	for _, name := range []string{"rtmp", "http", "api", "system-api", "pprof"} {
		var env map[string]string
		args := []string{"agent", "-data-dir", t.TempDir(), "-rtc", "off", "-srt", "off"}
		want := "-" + name
		for _, flag := range []string{"rtmp", "http", "api", "system-api"} {
			value := "off"
			if flag == name {
				value = addr
			}
			args = append(args, "-"+flag, value)
		}
		if name == "pprof" {
			env = map[string]string{"GO_PPROF": addr}
			want = "GO_PPROF"
		}
		code, _, errs := agenttest.RunEnv(env, args...)
		if code != command.ExitFailed || !strings.Contains(errs, want) || !strings.Contains(errs, addr) || !strings.Contains(errs, "in use") ||
			strings.Count(errs, "\n") != 1 {
			t.Errorf("%s taken: %d %q; want one line with %s, %s and the reason", name, code, errs, want, addr)
		}
	}
}
