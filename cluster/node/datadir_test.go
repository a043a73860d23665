package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"srsx/cluster/node"
)

func open(t *testing.T, path string) *node.DataDir {
	t.Helper()
	d, err := node.OpenDataDir(path)
	if err != nil {
		t.Fatalf("OpenDataDir(%s): %v", path, err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func TestIdentityOutlivesARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a", "b")
	first := open(t, path)
	id := first.NodeID()
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	if got := open(t, path).NodeID(); got != id {
		t.Errorf("NodeID after restart = %s; want %s", got, id)
	}
}

func TestTwoPeersDoNotShareADirectory(t *testing.T) {
	path := t.TempDir()
	open(t, path)
	if _, err := node.OpenDataDir(path); !errors.Is(err, node.ErrLocked) {
		t.Errorf("second OpenDataDir = %v; want ErrLocked", err)
	}
}

func TestDamagedIdentityIsNeverReplaced(t *testing.T) {
	path := t.TempDir()
	for _, damaged := range []string{"", "not-a-uuid\n"} {
		file := filepath.Join(path, "node-id")
		if err := os.WriteFile(file, []byte(damaged), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := node.OpenDataDir(path)
		if err == nil || !strings.Contains(err.Error(), file) {
			t.Errorf("OpenDataDir with node id %q = %v; want an error naming the file", damaged, err)
		}
		if got, _ := os.ReadFile(file); string(got) != damaged {
			t.Errorf("node id became %q; want it untouched", got)
		}
	}
}

func TestDirectoryIsPrivate(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	open(t, path)
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if mode := info.Mode().Perm(); mode != 0o700 {
		t.Errorf("mode = %o; want 700", mode)
	}
}

func TestALockIsInherited(t *testing.T) {
	path := t.TempDir()
	first := open(t, path)
	fd, err := syscall.Dup(int(first.Lock().Fd())) // as a child process gets it
	if err != nil {
		t.Fatal(err)
	}
	second, err := node.InheritDataDir(path, os.NewFile(uintptr(fd), "lock"))
	if err != nil || second.NodeID() != first.NodeID() {
		t.Fatalf("InheritDataDir = %v, %v; want the same peer", second, err)
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := node.OpenDataDir(path); !errors.Is(err, node.ErrLocked) {
		t.Errorf("OpenDataDir while the successor holds the lock = %v; want ErrLocked", err)
	}
	if err := second.Close(); err != nil {
		t.Fatal(err)
	}
	open(t, path)
}

func TestOnlyTheLockedDirectoryIsInherited(t *testing.T) {
	first := open(t, t.TempDir())
	other := t.TempDir()
	open(t, other)
	fd, err := syscall.Dup(int(first.Lock().Fd()))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := node.InheritDataDir(other, os.NewFile(uintptr(fd), "lock")); err == nil {
		t.Error("InheritDataDir accepted the lock of another directory")
	}
}
