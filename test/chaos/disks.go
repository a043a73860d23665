//go:build linux

package chaos

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"srsx/test/kit/waittest"
)

// disk is a small loop-mounted file system that can be filled and frozen. It requires root.
type disk struct{ dir string }

const diskSize = 128 << 20 // bytes: ext4's journal, and a log

func newDisk(tb testing.TB) *disk {
	tb.Helper()
	image := filepath.Join(tb.TempDir(), "image")
	dir := tb.TempDir()
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		tb.Fatal(err)
	}
	if err := os.Truncate(image, diskSize); err != nil {
		tb.Fatal(err)
	}
	for _, command := range [][]string{{"/sbin/mkfs.ext4", "-q", "-m", "0", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.CommandContext(tb.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
			tb.Fatalf("%q: %v: %s", command, err, out)
		}
	}
	tb.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			tb.Errorf("unmount %s: %v", dir, err)
		}
	})
	return &disk{dir}
}

// fill uses up all free space until empty is called.
func (d *disk) fill(tb testing.TB) (empty func()) {
	tb.Helper()
	ballast, err := os.Create(filepath.Join(d.dir, "ballast"))
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = ballast.Close() }()
	for _, size := range []int{1 << 20, 4 << 10} { // the rest in small pieces
		for block := make([]byte, size); err == nil; {
			_, err = ballast.Write(block)
		}
		if !errors.Is(err, unix.ENOSPC) {
			tb.Fatalf("fill the disk: %v", err)
		}
		err = nil
	}
	return func() {
		if err := os.Remove(ballast.Name()); err != nil {
			tb.Error(err)
		}
	}
}

// freeze blocks all writes until thaw is called. A child process holds the freeze and lifts it if
// the test dies, because a process blocked on a frozen disk cannot be killed.
func (d *disk) freeze(tb testing.TB) (thaw func()) {
	tb.Helper()
	const script = `fsfreeze --freeze "$0" && echo frozen && cat; fsfreeze --unfreeze "$0"`
	freezer := exec.Command("sh", "-c", script, d.dir) //nolint:noctx // it must not be killed
	freezer.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	hold, err := freezer.StdinPipe()
	if err != nil {
		tb.Fatal(err)
	}
	stdout, err := freezer.StdoutPipe()
	if err != nil {
		tb.Fatal(err)
	}
	err = freezer.Start()
	if err != nil {
		tb.Fatal(err)
	}
	thaw = sync.OnceFunc(func() {
		_ = hold.Close()
		if ended := freezer.Wait(); ended != nil {
			tb.Errorf("thaw %s: %v", d.dir, ended)
		}
	})
	tb.Cleanup(thaw)
	_, err = stdout.Read(make([]byte, 1))
	if err != nil {
		tb.Fatalf("freeze %s: %v", d.dir, err)
	}
	return thaw
}

// FillDisk fills the leader's disk. Writes fail only when the log file needs new blocks, so it
// appends entries until then.
func FillDisk() Nemesis {
	return Nemesis{Name: "no space left for the leader's log", Setup: Setup{Disks: true, ShortLogs: true}, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		leader := f.leader(tb)
		empty := f.disks[leader].fill(tb)
		stop := f.growLog(tb, leader)
		waittest.Within(tb, waitTimeout, "a write to the log fails", func() bool {
			return f.logged(leader, "disk full", unix.ENOSPC.Error())
		})
		stop()
		f.expect(waitTimeout, "the leader with the full disk is replaced", func() bool {
			now := f.leaderBy((leader + 1) % fleetSize)
			return now != "" && now != f.peer(leader).Node
		})
		return empty
	}}
}

// StallDisk blocks the leader's log writes without an error.
func StallDisk() Nemesis {
	return Nemesis{Name: "the disk of the leader's log hangs", Setup: Setup{Disks: true}, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		i := f.leader(tb)
		f.markAway(i) // it may claim leadership for a few more seconds
		thaw := f.disks[i].freeze(tb)
		return func() {
			thaw()
			f.markPresent(i)
		}
	}}
}
