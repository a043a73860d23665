//go:build linux

package chaos

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/peertest"
)

// The offset is patched into the standard library, so it affects the whole peer and production code
// needs no hook.
const (
	realNow = "	sec, nsec, mono := runtimeNow()\n	if mono == 0 {"
	setNow  = "	sec, nsec, mono := runtimeNow()\n	sec += Offset.Load()\n	if mono == 0 {"

	offset = `package time

import "sync/atomic"

// Offset is the clock error in seconds.
var Offset atomic.Int64
`
	clockPoller = `package main

import (
	"os"
	"strconv"
	"time"
)

func init() {
	go func() {
		for ; ; time.Sleep(20 * time.Millisecond) {
			text, _ := os.ReadFile(os.Getenv("` + clockFile + `"))
			seconds, _ := strconv.ParseInt(string(text), 10, 64)
			time.Offset.Store(seconds)
		}
	}()
}
`
	clockFile = "CHAOS_CLOCK" // names the file that holds the offset
)

// withClock makes the peer's wall clock adjustable.
func (b *build) withClock(tb testing.TB) {
	tb.Helper()
	// A test that was built with -trimpath does not know where the standard library is.
	root, err := exec.CommandContext(tb.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		tb.Fatalf("go env GOROOT: %v", err)
	}
	library := filepath.Join(strings.TrimSpace(string(root)), "src", "time")
	b.edit(tb, filepath.Join(library, "time.go"), realNow, setNow)
	b.add(tb, filepath.Join(library, "offset.go"), offset)
	b.add(tb, filepath.Join(peertest.Root(tb), "cmd", "srsx", "chaosclock.go"), clockPoller)
}

// BuildWithClock returns a binary of srsx whose clock is off by the seconds in a file, and the
// environment variable that names this file.
func BuildWithClock(tb testing.TB) (binary, variable string) {
	tb.Helper()

	return buildFor(tb, Setup{Clocks: true}), clockFile
}

// setClock sets the clock offset of peer i.
func (f *Fleet) setClock(tb testing.TB, i int, by time.Duration) {
	tb.Helper()
	if err := os.WriteFile(f.clocks[i], []byte(strconv.Itoa(int(by.Seconds()))), 0o600); err != nil {
		tb.Fatal(err)
	}
}

// StepClocks steps the leader's clock an hour forward and a follower's an hour back.
func StepClocks() Nemesis {
	return Nemesis{Name: "clocks step by an hour", Setup: Setup{Clocks: true}, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		voters := f.voters(tb)
		f.setClock(tb, voters[0], time.Hour)
		f.setClock(tb, voters[1], -time.Hour)
		return func() {
			f.setClock(tb, voters[0], 0)
			f.setClock(tb, voters[1], 0)
		}
	}}
}
