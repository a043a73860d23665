package peer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/waittest"
)

// copyDir copies the data directory of a stopped peer.
func copyDir(t *testing.T, of *testPeer) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	if err := os.CopyFS(to, os.DirFS(of.dir.Path("."))); err != nil {
		t.Fatal(err)
	}
	return to
}

// openError returns why a peer does not open with a directory.
func openError(t *testing.T, like *testPeer, path string) error {
	t.Helper()
	config := like.config
	config.Listen = "127.0.0.1:0"
	config.GossipListen = "127.0.0.1:0"
	config.Dir = dataDir(t, path)
	defer func() { _ = config.Dir.Close() }()
	p, err := Open(t.Context(), config)
	if err == nil {
		_ = p.Close()
	}
	return err
}

func TestCloneIsToldAndStaysOut(t *testing.T) {
	t.Parallel()
	leads, others := leader(t, startCluster(t, fixedPorts(t))...)
	stopped := others[0]
	waittest.Eventually(t, "it has joined", stopped.ready)
	stopped.shutDown(t)
	recent := copyDir(t, stopped)
	outdated := copyDir(t, stopped)
	if err := os.Remove(filepath.Join(outdated, addressFile)); err != nil {
		t.Fatal(err)
	}
	original := start(t, stopped.config.Name, func(c *Config) {
		at(stopped, c)
		c.Dir = dataDir(t, stopped.dir.Path("."))
	})
	waittest.Within(t, slowTimeout, "the original is back", original.joined.Load)
	address := original.port.Addr().String()

	err := openError(t, original, recent)
	requireIs(t, "Open of a copy", err, ErrCloned)
	if err != nil && !strings.Contains(err.Error(), address) {
		t.Errorf("Open of a copy = %v; want the original's address %s", err, address)
	}

	// This copy learns it from gossip. Its clock is behind, and it meets the original itself.
	clone := start(t, "other-name", func(c *Config) {
		seededBy(original)(c)
		c.Epoch = 1
		c.Dir = dataDir(t, outdated)
	})
	select {
	case err = <-clone.ended:
		clone.ended <- err
		requireIs(t, "Serve of a copy", err, ErrCloned)
	case <-time.After(slowTimeout):
		t.Fatal("the copy serves on")
	}
	clone.kill(t)
	if got := leads.resolve(original.id); got != address || !original.ready() {
		t.Errorf("the leader has the original at %s, and it is ready: %t; want it undisturbed at %s", got, original.ready(), address)
	}

	original.shutDown(t)
	for _, path := range []string{recent, outdated} {
		requireIs(t, "Open of a copy while the original restarts", openError(t, original, path), ErrCloned)
	}
	if err := openError(t, original, original.dir.Path(".")); err != nil {
		t.Errorf("Open of the original at another address = %v", err)
	}
}

// A host with two addresses reaches itself at the one that it advertised before.
func TestPeerIsNotItsOwnTwin(t *testing.T) {
	t.Parallel()
	p := start(t, "a", func(c *Config) { c.Expect = 1 })
	waittest.Eventually(t, "it has joined", p.ready)
	if p.port.HasTwinAt(t.Context(), p.port.Addr().String()) {
		t.Error("HasTwinAt its own address = true")
	}
}

func TestTwoPeersAreWarned(t *testing.T) {
	t.Parallel()
	a := start(t, "a", func(c *Config) { c.Expect = 1 })
	b := start(t, "b", seededBy(a))
	for _, p := range []*testPeer{a, b} {
		waittest.Within(t, slowTimeout, "the warning", p.logged("WARN", "one failure stops new streams: the cluster cannot lose a", "add a peer"))
	}
}
