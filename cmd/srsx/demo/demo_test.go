package demo_test

import (
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

// patience only ends a test that has failed.
const patience = 2 * time.Minute

func TestMain(m *testing.M) { peertest.Main(m) }

func TestDemoOutlivesAHangupUnderNohupAndLeavesNothingWhenKilled(t *testing.T) {
	t.Parallel()

	d := start(t, "-format", "json")
	d.await(t, 0, `"console"`)
	d.requireOneClipOnEachOrigin(t)

	d.Signal(t, syscall.SIGHUP)
	requirePictures(t, playRTMP(t, d.RTMP, "demo"))

	requireText(t, d.Output(), "rtsp://"+d.RTSP)
	player := rtsptest.Dial(t, d.RTSP)
	if err := player.Play("live/demo"); err != nil {
		t.Fatal(err)
	}
	if _, err := player.Next(); err != nil {
		t.Errorf("no media by RTSP: %v", err)
	}

	d.Signal(t, syscall.SIGKILL)
	d.requireNothingLeft(t)

	for line := range strings.Lines(d.Output()) {
		if !json.Valid([]byte(line)) {
			t.Errorf("-format json prints %q", line)
		}
	}
}

func TestBusyPortIsNamedWithItsFlag(t *testing.T) {
	t.Parallel()

	port := peertest.FreePort(t)
	busy, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()

	d := start(t, "-system-api", port)
	code := d.Code(t, patience)
	if code != 1 {
		t.Errorf("exit code = %d; want 1", code)
	}

	requireText(t, d.Output(), "needs port "+port)
	requireText(t, d.Output(), "srsx demo -system-api PORT")
	d.requireNothingLeft(t)
}

// demo is the process of srsx demo, with the ports of its first peer.
type demo struct {
	*peertest.Peer

	temp    string
	allGone atomic.Bool // the demo, and every process that it started
}

func start(t *testing.T, flags ...string) *demo {
	t.Helper()

	// Every descendant inherits this pipe, so it ends with the last of them.
	pipe := filepath.Join(t.TempDir(), "pipe")
	err := syscall.Mkfifo(pipe, 0o600)
	if err != nil {
		t.Fatal(err)
	}

	ports := peertest.FreePorts(t)
	args := []string{"-c", `exec nohup "$@" 9>"$0"`, pipe, peertest.Binary(), "demo"}
	for flag, addr := range map[string]string{
		"-rtmp": ports.RTMP, "-http": ports.HTTP, "-system-api": ports.System, "-api": ports.API, "-rtc": ports.RTC, "-srt": ports.SRT, "-rtsp": ports.RTSP,
	} {
		_, port, _ := net.SplitHostPort(addr)
		args = append(args, flag, port)
	}

	d := &demo{temp: t.TempDir()}
	env := []string{"TMPDIR=" + d.temp, "PROXY_ROLE=not for the demo"}
	d.Peer = &peertest.Peer{Ports: ports, Process: peertest.Run(t, peertest.Command{Path: "/bin/sh", Args: append(args, flags...), Env: env})}

	go func() {
		_, readErr := os.ReadFile(pipe)
		d.allGone.Store(readErr == nil)
	}()

	return d
}

// await waits for a pattern in the output, after its first skip bytes.
func (d *demo) await(t *testing.T, skip int, pattern string) {
	t.Helper()

	want := regexp.MustCompile(pattern)
	waittest.Within(t, patience, "the demo prints "+pattern, func() bool { return want.MatchString(d.Output()[skip:]) })
}

func (d *demo) requireOneClipOnEachOrigin(t *testing.T) {
	t.Helper()

	for _, o := range d.Origins(t) {
		if o.Streams != 1 {
			t.Errorf("%s has %d streams; want 1", o.ID, o.Streams)
		}
	}
}

func (d *demo) requireNothingLeft(t *testing.T) {
	t.Helper()

	waittest.Within(t, patience, "all processes have ended", d.allGone.Load)

	files, err := os.ReadDir(d.temp)
	if err != nil || len(files) > 0 {
		t.Errorf("left in the temporary folder: %v, %v", files, err)
	}
}

func requireText(t *testing.T, text, want string) {
	t.Helper()

	if !strings.Contains(text, want) {
		t.Fatalf("no %q in\n%s", want, text)
	}
}
