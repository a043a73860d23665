package demo

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
)

// guardScript waits for the end of its input, which comes however the demo ends, even by SIGKILL. It then
// removes the folder and kills its own process group. Unlike Linux's Pdeathsig, this also works on macOS.
const guardScript = `trap '' HUP INT TERM; read line; command -p rm -rf "$1"; kill -s KILL 0`

// server is a peer or an origin.
type server struct {
	name string
	args []string     // of srsx
	addr string       // accepts TCP once it has started
	pid  atomic.Int64 // of its latest start
}

// group is a process group and a temporary folder. Neither outlives the demo.
type group struct {
	program  string
	dir      string
	guard    *exec.Cmd // leads the group
	lifeline io.Closer // the guard's input
}

func newGroup() (*group, error) {
	program, err := os.Executable()
	if err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp("", "srsx-demo-")
	if err != nil {
		return nil, fmt.Errorf("the demo needs a temporary folder: %w", err)
	}

	guard := exec.Command("/bin/sh", "-c", guardScript, "guard", dir) //nolint:noctx // it must outlive the demo
	guard.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	lifeline, err := guard.StdinPipe()
	if err == nil {
		err = guard.Start()
	}
	if err != nil {
		_ = os.Remove(dir)
		return nil, fmt.Errorf("the demo needs a shell: %w", err)
	}

	return &group{program: program, dir: dir, guard: guard, lifeline: lifeline}, nil
}

func (g *group) close() {
	_ = g.lifeline.Close()
	_ = g.guard.Wait() // it kills itself too
}

// run runs a server until it ends, and kills it when ctx ends. It returns an error only if the server failed by itself.
func (g *group) run(ctx context.Context, s *server) error {
	log, err := os.OpenFile(g.path(s.name+".log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // only the server writes

	cmd := exec.CommandContext(ctx, g.program, s.args...)
	cmd.Dir = g.dir
	cmd.Env = []string{} // the user's settings are meant for other peers
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: g.guard.Process.Pid}

	err = cmd.Start()
	if err != nil {
		return fmt.Errorf("start %s: %w", s.name, err)
	}
	s.pid.Store(int64(cmd.Process.Pid))

	err = cmd.Wait()
	if cmd.ProcessState.ExitCode() > 0 {
		return fmt.Errorf("%s ended with %w: %s", s.name, err, g.lastLine(s.name+".log"))
	}

	return nil
}

func (g *group) path(name string) string { return filepath.Join(g.dir, name) }

// write replaces a file in one step, because the user's commands may read it at any time.
func (g *group) write(name string, value any) error {
	err := os.WriteFile(g.path(name+".new"), fmt.Appendln(nil, value), 0o600)
	if err != nil {
		return err
	}

	return os.Rename(g.path(name+".new"), g.path(name))
}

// lastLine returns nothing if the file cannot be read.
func (g *group) lastLine(name string) string {
	content, _ := os.ReadFile(g.path(name))
	text := strings.TrimSpace(string(content))

	return text[strings.LastIndex(text, "\n")+1:]
}
