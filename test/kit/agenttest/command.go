package agenttest

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/agent"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/operator"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// parsing serializes argument parsing, because urfave/cli writes to its global help flag.
var parsing sync.Mutex //nolint:gochecknoglobals // guards a global

// Main runs a command line as the binary does, and returns the exit code.
func Main(ctx context.Context, p command.Process) int {
	p.Version = cmp.Or(p.Version, "dev")
	return RunCommands(ctx, p, append(operator.Commands(p), agent.Command(p))) //nolint:contextcheck // cli.Context carries ctx
}

// RunCommands is a [command.Run] that is safe for parallel tests.
func RunCommands(ctx context.Context, p command.Process, commands []*cli.Command) int {
	parsing.Lock()
	unlock := sync.OnceFunc(parsing.Unlock)
	defer unlock()
	afterParsing(commands, unlock)
	return command.Run(ctx, p, commands)
}

// afterParsing calls a function before urfave/cli looks for the actions of flags. Under the race detector, that takes
// most of a peer's start, and a busy machine would let the other tests wait for it in turn.
func afterParsing(commands []*cli.Command, call func()) {
	for _, c := range commands {
		if len(c.Subcommands) == 0 {
			c.Before = func(*cli.Context) error {
				call()
				return nil
			}
		}

		afterParsing(c.Subcommands, call)
	}
}

// NoEnv is an empty environment.
func NoEnv(string) (string, bool) { return "", false }

// Env returns an environment with these variables.
func Env(values map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) {
		value, ok := values[name]
		return value, ok
	}
}

// Run runs a command line and returns its exit code and output.
func Run(args ...string) (code int, stdout, stderr string) { return RunEnv(nil, args...) }

// RunEnv is Run with environment variables.
func RunEnv(env map[string]string, args ...string) (code int, stdout, stderr string) {
	var out, errs bytes.Buffer
	code = Main(context.Background(), command.Process{
		Args: append([]string{"srsx"}, args...), Env: Env(env), Environ: environOf(env), Stdout: &out, Stderr: &errs,
	})
	return code, out.String(), errs.String()
}

func environOf(env map[string]string) (environ []string) {
	for name, value := range env {
		environ = append(environ, name+"="+value)
	}

	return environ
}

// Run runs a command against the peer.
func (p *Peer) Run(args ...string) (code int, stdout, stderr string) {
	return RunEnv(map[string]string{"SRSX_ADDR": "http://" + p.System}, args...)
}

// MustRun runs a command that must succeed, and returns its output.
func (p *Peer) MustRun(t *testing.T, args ...string) string {
	t.Helper()
	code, out, errs := p.Run(args...)
	if code != command.ExitOK || errs != "" {
		t.Fatalf("srsx %s = %d, %s", strings.Join(args, " "), code, errs)
	}
	return out
}

// WriteFile writes a temporary file and returns its path.
func WriteFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "srsx.yaml")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Background is a command that runs until it is interrupted.
type Background struct {
	Stdout, Stderr *proxytest.Log
	Signals        chan os.Signal
	Done           chan int
}

// RunBackground starts a command against the peer.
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

// Interrupt sends SIGINT and requires a clean exit.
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

// Printed returns the condition that one line of output contains all the texts.
func (r *Background) Printed(texts ...string) func() bool {
	return func() bool { return len(r.Stdout.Lines(texts...)) > 0 }
}

// Watch follows the peer's events until the test ends.
func (p *Peer) Watch(t *testing.T, flags ...string) *Background {
	t.Helper()
	r := p.RunBackground(append([]string{"placement", "watch"}, flags...)...)
	t.Cleanup(func() { r.Interrupt(t) })
	p.AwaitWatcher(t, r)
	return r
}

// AwaitWatcher adds and removes an origin until the watcher sees it, and so has subscribed.
func (p *Peer) AwaitWatcher(t *testing.T, r *Background) {
	t.Helper()
	waittest.Eventually(t, "the subscription", func() bool {
		p.Local().Call(t, "POST", RegisterPath, Heartbeat("marker", "1", "127.0.0.1", "1"))
		p.Local().Call(t, "DELETE", "/api/v1/origins/marker", "")
		return r.Printed("origin-removed", "marker")()
	})
}

// RequireOneLine checks the exit code, and that stderr is one line with all the texts.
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
