package peertest

import (
	"bytes"
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Shell runs shell commands in dir, with the built srsx in PATH, and returns their output. The
// first failing command fails the test.
func Shell(tb testing.TB, dir, lines string) string {
	tb.Helper()
	return Terminal{Dir: dir}.Shell(tb, lines)
}

// Terminal is an operator's working directory on a host. It has srsx in PATH and, as after make build,
// in bin.
type Terminal struct {
	Host Host // nil: this machine
	Dir  string
	Env  []string // added to the inherited environment, which excludes srsx settings

	ownDir string // the first Dir; a test may change to the checkout
}

// NewTerminal returns a desk in a folder of its own.
func NewTerminal(tb testing.TB, at Host, env ...string) Terminal {
	tb.Helper()
	d := Terminal{Host: at, Dir: tb.TempDir(), Env: env}
	d.ownDir = d.Dir
	if err := os.Mkdir(filepath.Join(d.Dir, "bin"), 0o700); err != nil {
		tb.Fatal(err)
	}
	if err := os.Symlink(binary, filepath.Join(d.Dir, "bin", "srsx")); err != nil {
		tb.Fatal(err)
	}
	return d
}

// state has the default data folders of the peers that are started here.
func (d Terminal) state() string { return cmp.Or(d.ownDir, d.Dir) + "/state" }

// DataDir returns the default data folder of a peer that is started here.
func (d Terminal) DataDir(node string) string { return filepath.Join(d.state(), node) }

func (d Terminal) environment() []string {
	return append(environment(d.state()), append(d.Env, "PATH="+filepath.Dir(binary)+string(os.PathListSeparator)+os.Getenv("PATH"))...)
}

// Shell is like the function [Shell], but runs in d.
func (d Terminal) Shell(tb testing.TB, lines string) string {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-e", "-c", lines)
	cmd.Dir = d.Dir
	cmd.Env = d.environment()
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	err := start(d.Host, cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		tb.Fatalf("%s\n%v:\n%s", lines, err, &out)
	}
	return out.String()
}

// Agent starts an agent on the default ports from a shell command and waits until it is ready.
func (d Terminal) Agent(tb testing.TB, node, line string) *Peer {
	tb.Helper()
	p := d.Unready(tb, node, line)
	p.AwaitReady(tb)
	return p
}

// Unready is Agent without the wait. The line is one command.
func (d Terminal) Unready(tb testing.TB, node, line string) *Peer {
	tb.Helper()
	run := Run(tb, Command{
		Path: "/bin/sh", Args: []string{"-c", "exec " + line}, // signals are for the peer
		Dir: d.Dir, Host: d.Host,
		Env: append(d.environment(), "PROXY_NODE="+node, "PROXY_DRAIN_DELAY=0"),
	})
	return &Peer{Process: run, Ports: PortsAt(d.Host), Node: node, DataDir: d.DataDir(node), Host: d.Host}
}
