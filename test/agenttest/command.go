package agenttest

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/cmd/srsx/agent"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/operator"
	"srsx/test/proxytest"
)

// Main runs a command line as the binary does, and returns the exit code.
func Main(ctx context.Context, p command.Process) int {
	p.Version = "dev"
	return command.Run(ctx, p, append(operator.Commands(p), agent.Command(p)))
}

func NoEnv(string) (string, bool) { return "", false }

// environment looks names up in a map.
func Env(values map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok
	}
}

// command runs one command line and returns its exit code and output.
func Run(args ...string) (code int, stdout, stderr string) { return RunEnv(nil, args...) }

// commandIn is command with an environment.
func RunEnv(env map[string]string, args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	code = Main(context.Background(), command.Process{
		Args: append([]string{"srsx"}, args...), Env: Env(env), Stdout: &out, Stderr: &errs,
	})
	return code, out.String(), errs.String()
}

// cli runs a command against the peer.
func (p *Peer) Run(args ...string) (code int, stdout, stderr string) {
	return RunEnv(map[string]string{"SRSX_ADDR": "http://" + p.System}, args...)
}

// must runs a command that has to succeed and returns what it prints.
func (p *Peer) MustRun(t *testing.T, args ...string) string {
	t.Helper()
	code, out, errs := p.Run(args...)
	if code != command.ExitOK || errs != "" {
		t.Fatalf("srsx %s = %d, %s", strings.Join(args, " "), code, errs)
	}
	return out
}

func WriteFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "srsx.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// running is a command that goes on until it is told to end.
type Background struct {
	Stdout, Stderr *proxytest.Log
	Signals        chan os.Signal
	Done           chan int
}

func (p *Peer) RunBackground(args ...string) *Background {
	r := &Background{Stdout: &proxytest.Log{}, Stderr: &proxytest.Log{}, Signals: make(chan os.Signal, 1), Done: make(chan int, 1)}
	go func() {
		r.Done <- Main(context.Background(), command.Process{
			Args: append([]string{"srsx"}, args...), Env: Env(map[string]string{"SRSX_ADDR": p.System}),
			Stdout: r.Stdout, Stderr: r.Stderr, Signals: r.Signals,
		})
	}()
	return r
}

// interrupt ends the command, which has to call that a success.
func (r *Background) Interrupt(t *testing.T) {
	t.Helper()
	r.Signals <- syscall.SIGINT
	select {
	case code := <-r.Done:
		if code != command.ExitOK || r.Stderr.String() != "" {
			t.Errorf("exit code after an interrupt = %d, %s; want %d", code, r.Stderr, command.ExitOK)
		}
	case <-time.After(Timeout):
		t.Fatal("still running after an interrupt")
	}
}

// has returns a condition: a line of the output holds all texts.
func (r *Background) Printed(texts ...string) func() bool {
	return func() bool { return len(r.Stdout.Lines(texts...)) > 0 }
}

// watch follows the peer's events until the test ends.
func (p *Peer) Watch(t *testing.T, flags ...string) *Background {
	t.Helper()
	r := p.RunBackground(append([]string{"placement", "watch"}, flags...)...)
	t.Cleanup(func() { r.Interrupt(t) })
	p.AwaitWatcher(t, r)
	return r
}

// awaitWatcher waits until a watcher has subscribed: it sees what comes after,
// so an origin comes and goes until it does.
func (p *Peer) AwaitWatcher(t *testing.T, r *Background) {
	t.Helper()
	Eventually(t, "the subscription", func() bool {
		p.Local().Call(t, "POST", RegisterPath, Heartbeat("marker", "1", "127.0.0.1", "1"))
		p.Local().Call(t, "DELETE", "/api/v1/origins/marker", "")
		return r.Printed("origin-removed", "marker")()
	})
}

// requireOneLine checks the exit code and that there is one line on stderr with
// all the texts.
func RequireOneLine(t *testing.T, what string, code, wantCode int, errs string, texts ...string) {
	t.Helper()
	if code != wantCode || strings.Count(errs, "\n") != 1 {
		t.Errorf("%s: exit %d, %q; want %d and one line", what, code, errs, wantCode)
	}
	for _, text := range texts {
		if !strings.Contains(errs, text) {
			t.Errorf("%s: %q; want %q in it", what, errs, text)
		}
	}
}
