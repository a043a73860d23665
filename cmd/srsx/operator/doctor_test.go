package operator_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// unpack returns the files of a debug bundle by name.
func unpack(t *testing.T, path string) map[string]string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	zip, err := gzip.NewReader(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	files := make(map[string]string)
	for archive := tar.NewReader(zip); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(header.Name, "srsx-debug/")] = string(text)
	}
}

func TestDebugBundleOmitsOnlySecrets(t *testing.T) {
	t.Parallel()
	const secret = "never-to-be-told"
	key := base64.StdEncoding.EncodeToString([]byte(secret + secret)) // 32 bytes
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "0") }))
	t.Cleanup(hook.Close)

	env := make(map[string]string)
	for _, s := range config.Settings[config.Config]() {
		switch {
		case strings.HasPrefix(s.Env, "PROXY_HOOKS_ON_"):
			env[s.Env] = hook.URL + "/hook?token=" + secret
		case s.Secret:
			env[s.Env] = secret
		}
	}
	if len(env) < 6 {
		t.Fatalf("secrets are %v; want all tokens, keys and passwords", env)
	}
	env["PROXY_ORIGIN_API_AUTH"] = "user:" + secret
	env["PROXY_ENCRYPT"], env["PROXY_REDIS_URL"] = key, "redis://user:"+secret+"@127.0.0.1:6379/0"
	p := agenttest.Start(t, agenttest.Options{Env: env})
	p.StartOrigin(t, origintest.Config{Server: "o1", Register: "http://" + p.System + agenttest.RegisterPath + "/" + secret})
	p.Publish(t, "one")
	path := filepath.Join(t.TempDir(), "bundle")
	if out := p.MustRun(t, "debug", "-seconds", "0", "-output", path); strings.TrimSpace(out) != path {
		t.Errorf("debug says %q; want the name of the file", out)
	}
	files := unpack(t, path)
	for name, holds := range map[string]string{
		"settings.json": `"token": "(set)"`, "members.json": `"peer1"`, "origins.json": `"o1"`, "placements.json": `"publishing": 1`,
		"doctor.json": `"descriptors"`, "metrics.txt": "srsx_build_info{", "log.txt": `"msg":"ready"`, "goroutines.txt": "goroutine profile: total",
		"heap.pprof": "", "cpu.pprof": "", "jobs.json": "",
	} {
		text, exists := files[name]
		if !exists || text == "" || !strings.Contains(text, holds) {
			t.Errorf("%s lacks %s", name, holds)
		}
		if strings.Contains(text, secret) || strings.Contains(text, key) {
			t.Errorf("%s contains a secret", name)
		}
	}
	if strings.Contains(files["placements.json"], "live/one") {
		t.Error("placements.json names streams")
	}
}

func TestDoctorChecksAPeer(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-bootstrap-expect", "1", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-srt", "127.0.0.1:0"}})
	waittest.Eventually(t, "a cluster of one", func() bool { return p.Metric(t, "srsx_decisive") == 1 })
	out := p.MustRun(t, "doctor")
	for _, check := range []string{
		"port rtmp", "port system-api", "port srt/udp", "port rtc/udp", "port cluster", "descriptors", "clock", "versions",
	} {
		if !strings.Contains(out, check) {
			t.Errorf("doctor does not mention %s:\n%s", check, out)
		}
	}
	// Without a peer, it checks whether one could start.
	env := map[string]string{
		"SRSX_ADDR": "http://127.0.0.1:1", "PROXY_RTMP_SERVER": p.RTMP, "PROXY_SRT_SERVER": p.AddrOf("srt"),
		"PROXY_LOAD_BALANCER_TYPE": "raft", "PROXY_CLUSTER": "127.0.0.1:0", "PROXY_GOSSIP": "127.0.0.1:0", "PROXY_SYSTEM_API": "127.0.0.1:0",
	}
	for _, name := range []string{"PROXY_HTTP_SERVER", "PROXY_HTTP_API", "PROXY_WEBRTC_SERVER"} {
		env[name] = "off"
	}
	code, out, errs := agenttest.RunEnv(env, "doctor")
	if code != command.ExitFailed || !strings.Contains(errs, "no peer at") {
		t.Errorf("doctor without a peer = %d %s\n%s", code, errs, out)
	}
	for _, output := range []string{"ss -ltnp", "ss -lunp", "port cluster", "port gossip/udp"} {
		if !strings.Contains(out, output) {
			t.Errorf("doctor without a peer does not mention %s:\n%s", output, out)
		}
	}
}

func TestRefusedRegistrationIsShownWithItsRemedy(t *testing.T) {
	t.Parallel()
	const beat = `{"device_id":"origin-a\u001b","ip":%q,"server":"vid-1","service":"s","pid":"1","rtmp":["1"]}`
	for setting, flags := range map[string][]string{
		"-origin-allow":   nil,
		"-register-token": {"-register-token", "secret"},
		"-system-allow":   {"-system-allow", "10.0.0.0/8"},
	} {
		t.Run(setting, func(t *testing.T) {
			t.Parallel()
			p := agenttest.Start(t, agenttest.Options{Flags: flags})
			body := fmt.Sprintf(beat, "203.0.113.5")
			if flags == nil {
				body = strings.Replace(body, `\u001b`, "", 1) // or the escape would be the reason for the refusal
			}
			p.From("198.51.100.7").Call(t, http.MethodPost, "/api/v1/srs/register", body)
			_, doctor, _ := p.Run("doctor")
			_, _, list := p.Run("origin", "list")
			for where, text := range map[string]string{"log": fmt.Sprint(p.Logged("registration refused")), "doctor": doctor, "origin list": list} {
				for _, want := range []string{"origin-a", "203.0.113.5", setting} {
					if !strings.Contains(text, want) || strings.Contains(text, "\x1b") {
						t.Errorf("%s: %q; want %q and no escape", where, text, want)
					}
				}
			}
		})
	}
}

func TestRefusalIsForgottenOnceTheOriginRegisters(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	origintest.Start(t, origintest.Config{DeviceID: "a", IP: "203.0.113.5", Register: "http://" + p.System + "/api/v1/srs/register", Interval: time.Hour})
	isShown := func() bool {
		_, _, list := p.Run("origin", "list")
		return strings.Contains(list, "refused")
	}
	waittest.Eventually(t, "the refusal is shown", isShown)
	p.StartOrigin(t, origintest.Config{DeviceID: "a"})
	waittest.Eventually(t, "it is gone", func() bool { return !isShown() })
}
