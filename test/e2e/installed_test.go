//go:build full && linux

package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// installed is a peer whose binary is a file that an upgrade replaces.
type installed struct {
	*peertest.Peer

	dir string // of the binary and the log: the peer outlives the process that was started
	pid int    // of the process that serves
}

func install(t *testing.T, o peertest.Options) *installed {
	t.Helper()
	p := &installed{dir: t.TempDir()}
	p.replace(t, cmp.Or(o.Binary, peertest.Binary()))
	o.Binary = filepath.Join(p.dir, "start")
	writeScript(t, o.Binary, fmt.Sprintf("exec %s/srsx \"$@\" >>%s/log 2>&1", p.dir, p.dir))
	t.Cleanup(func() {
		if strings.Contains(p.log(t), "DATA RACE") { // built with GOFLAGS=-race
			t.Error("the race detector found something")
		}
		if t.Failed() {
			lines := slices.DeleteFunc(strings.Split(p.log(t), "\n"), func(line string) bool { return strings.Contains(line, "session ended") })
			t.Logf("log of %s:\n%s", p.Node, strings.Join(lines, "\n"))
		}
	})
	p.Peer = peertest.Start(t, o)
	p.pid = p.PID()
	return p
}

// replace puts another program in the place of the binary, as a package manager does.
func (p *installed) replace(t *testing.T, program string) {
	t.Helper()
	next := filepath.Join(p.dir, "next")
	if err := os.Symlink(program, next); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, filepath.Join(p.dir, "srsx")); err != nil {
		t.Fatal(err)
	}
}

// script writes a stand-in for the binary.
func (p *installed) script(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "script")
	writeScript(t, path, text)
	return path
}

// writeScript writes an executable while forks are blocked. A forked child would hold the file open
// for writing until its exec, which causes ETXTBSY.
func writeScript(t *testing.T, path, text string) {
	t.Helper()
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
}

func (p *installed) log(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(p.dir, "log"))
	if err != nil {
		t.Error(err)
	}
	return string(text)
}

// AwaitReady waits for /readyz, also when the process that was started has handed over and ended.
func (p *installed) AwaitReady(t *testing.T) {
	t.Helper()
	waittest.Eventually(t, p.Node+" is ready", func() bool {
		status, _, err := p.Try(t.Context(), http.MethodGet, "/readyz", nil)
		return err == nil && status == http.StatusOK
	})
}

// serving returns the process that answers.
func (p *installed) serving(t *testing.T) int {
	t.Helper()
	status, body := p.Call(t, http.MethodGet, "/api/v1/versions", nil)
	var version struct{ PID string }
	if err := json.Unmarshal([]byte(body), &version); err != nil || status != http.StatusOK {
		t.Fatalf("versions = %d %s", status, body)
	}
	pid, err := strconv.Atoi(version.PID)
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// restart performs a hot restart and returns the old process ID.
func (p *installed) restart(t *testing.T) (former int) {
	t.Helper()
	former = p.pid
	if err := syscall.Kill(former, syscall.SIGUSR2); err != nil {
		t.Fatal(err)
	}
	waittest.Within(t, 60*time.Second, "another process serves", func() bool {
		p.pid = p.serving(t)
		return p.pid != former && strings.Contains(p.log(t), fmt.Sprintf(`"handed over","to":%d`, p.pid))
	})
	return former
}

// descriptors returns how many files the process that serves has open.
func (p *installed) descriptors(t *testing.T) int {
	t.Helper()
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.pid))
	if err != nil {
		t.Fatal(err)
	}
	return len(open)
}

func runs(pid int) bool { return syscall.Kill(pid, 0) == nil }

func requireGone(t *testing.T, pids ...int) {
	t.Helper()
	for _, pid := range pids {
		waittest.Within(t, 90*time.Second, fmt.Sprintf("process %d ends", pid), func() bool { return !runs(pid) })
	}
}

// callers connect continuously over each TCP protocol and expect an answer.
type callers struct {
	stop func()

	mu      sync.Mutex
	calls   int           // guarded by mu
	failed  []string      // guarded by mu
	longest time.Duration // guarded by mu
}

func (p *installed) call(t *testing.T, prefix string) *callers {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	c := &callers{stop: func() { cancel(); calling.Wait() }}
	t.Cleanup(c.stop)
	once := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	keepAlive := &http.Client{Transport: &http.Transport{}}
	t.Cleanup(keepAlive.CloseIdleConnections)
	get := func(client *http.Client, url string) func(int) error {
		return func(int) error {
			request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, url, nil)
			if err != nil {
				return err
			}
			response, err := client.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if response.StatusCode != http.StatusOK {
				return fmt.Errorf("%s: %s", url, response.Status)
			}
			return nil
		}
	}
	for _, call := range []func(i int) error{
		get(once, "http://"+p.HTTP+"/"), get(keepAlive, "http://"+p.HTTP+"/"),
		get(once, "http://"+p.API+"/api/v1/versions"), get(once, "http://"+p.System+"/readyz"),
		func(i int) error {
			client, err := mediatest.Dial(context.Background(), live(p.RTMP))
			if err != nil {
				return err
			}
			defer client.Close()
			return client.Publish(fmt.Sprintf("%s%d", prefix, i))
		},
	} {
		calling.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				began := time.Now()
				err := call(i)
				c.mu.Lock()
				c.calls++
				c.longest = max(c.longest, time.Since(began))
				if err != nil {
					c.failed = append(c.failed, err.Error())
				}
				c.mu.Unlock()
				select {
				case <-ctx.Done():
				case <-time.After(50 * time.Millisecond):
				}
			}
		})
	}
	return c
}

// awaitMore waits for 50 more calls.
func (c *callers) awaitMore(t *testing.T) {
	t.Helper()
	stats := func() int {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.calls
	}
	start := stats()
	waittest.Within(t, 30*time.Second, "clients call", func() bool { return stats() >= start+50 })
}

func (c *callers) requireServed(t *testing.T) {
	t.Helper()
	c.stop()
	c.mu.Lock()
	defer c.mu.Unlock()
	t.Logf("%d calls, the longest took %v", c.calls, c.longest)
	if len(c.failed) > 0 {
		t.Errorf("%d of %d calls failed: %s", len(c.failed), c.calls, strings.Join(c.failed[:min(len(c.failed), 5)], "; "))
	}
}

// startFlows publishes and plays streams at a peer until stop.
func (p *installed) startFlows(t *testing.T, prefix string, n int) (flows []*encoder, seen []*viewer) {
	t.Helper()
	flows = startEncoders(t, live(p.RTMP), prefix, n)
	awaitPublishing(t, flows)
	seen = startViewers(t, live(p.RTMP), prefix, n)
	requireNoLoss(t, seen, 10)
	return flows, seen
}
