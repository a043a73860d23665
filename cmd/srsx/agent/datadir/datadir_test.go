package datadir_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/cluster/itemfile"
	"srsx/cluster/node"
	"srsx/cmd/srsx/agent/datadir"
	"srsx/cmd/srsx/agent/identity"
	"srsx/cmd/srsx/config"
	"srsx/fsm"
)

// account is the environment of one user on one host.
type account map[string]string

func newAccount(t *testing.T) account {
	t.Helper()

	return account{"HOME": t.TempDir()}
}

func (a account) env(name string) (string, bool) {
	value, ok := a[name]

	return value, ok
}

// find works in folder. flags are pairs of a name and a value.
func (a account) find(t *testing.T, folder string, lock *os.File, flags ...string) (datadir.Place, error) {
	t.Helper()
	t.Chdir(folder)

	given := make(map[string]string)
	for i := 0; i < len(flags); i += 2 {
		given[flags[i]] = flags[i+1]
	}

	c, err := config.Source{Flags: given, Env: a.env}.Load()
	if err != nil {
		t.Fatal(err)
	}

	return datadir.Find(c, a.env, lock)
}

// start opens the data directory as a peer does.
func (a account) start(t *testing.T, folder string, flags ...string) *node.DataDir {
	t.Helper()

	place, err := a.find(t, folder, nil, flags...)
	if err != nil {
		t.Fatal(err)
	}

	dir := open(t, place.Path)
	if err := place.Link(); err != nil {
		t.Fatal(err)
	}

	return dir
}

// idAt starts and stops a peer.
func (a account) idAt(t *testing.T, folder string, flags ...string) string {
	t.Helper()

	dir := a.start(t, folder, flags...)
	defer func() { _ = dir.Close() }()

	return dir.NodeID()
}

func (a account) requireDoubt(t *testing.T, folder, want string, flags ...string) {
	t.Helper()

	place, err := a.find(t, folder, nil, flags...)
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("with %v: %s, %v; want an error with %q", flags, place.Path, err, want)
	}
}

func open(t *testing.T, path string) *node.DataDir {
	t.Helper()

	dir, err := node.OpenDataDir(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = dir.Close() })

	return dir
}

// folderWithData returns a working folder with srsx-data, and the id in it.
func folderWithData(t *testing.T) (folder, id string) {
	t.Helper()

	folder = t.TempDir()
	dir := open(t, filepath.Join(folder, "srsx-data"))
	defer func() { _ = dir.Close() }()

	return folder, dir.NodeID()
}

func TestWorkingFolderDoesNotCount(t *testing.T) {
	for name, user := range map[string]account{"shell": newAccount(t), "systemd": {"STATE_DIRECTORY": t.TempDir()}} {
		first := user.idAt(t, t.TempDir())
		if again := user.idAt(t, t.TempDir(), "rtmp", "1935", "system-api", "127.0.0.1:12025"); again != first {
			t.Errorf("%s: the id in another folder is %s; want %s", name, again, first)
		}
	}
}

func TestPeersOfOneHostHaveTheirOwnData(t *testing.T) {
	user := newAccount(t)
	folder, _ := folderWithData(t) // the first takes it

	peers := [][]string{nil, {"system-api", "12125"}, {"node", "peer3"}, {"node", "peer4"}}
	var running []*node.DataDir
	for _, flags := range peers {
		running = append(running, user.start(t, folder, flags...))
	}

	for i, dir := range running {
		_ = dir.Close()
		if id := user.idAt(t, t.TempDir(), peers[i]...); id != dir.NodeID() {
			t.Errorf("%v has the id %s after a restart; want %s", peers[i], id, dir.NodeID())
		}
	}
}

func TestDataInTheWorkingFolderIsFoundFromAnywhereLater(t *testing.T) {
	user := newAccount(t)
	folder, want := folderWithData(t)

	for _, from := range []string{folder, t.TempDir(), folder} {
		if id := user.idAt(t, from); id != want {
			t.Errorf("the id in %s is %s; want %s", from, id, want)
		}
	}

	moved := filepath.Join(t.TempDir(), "moved")
	if err := os.Rename(folder, moved); err != nil {
		t.Fatal(err)
	}
	user.requireDoubt(t, t.TempDir(), "which is gone")

	for _, from := range []string{moved, t.TempDir()} {
		if id := user.idAt(t, from); id != want {
			t.Errorf("after the move, the id in %s is %s; want %s", from, id, want)
		}
	}
}

func TestPeerDoesNotChooseBetweenTwoPlaces(t *testing.T) {
	user := newAccount(t)
	user.idAt(t, t.TempDir())

	folder, _ := folderWithData(t)
	user.requireDoubt(t, folder, "both ")
}

func TestNewNameDoesNotLoseTheKeys(t *testing.T) {
	user := newAccount(t)
	folder := t.TempDir()
	dir := user.start(t, folder)

	items := fsm.NewTables()
	items.Merge(fsm.Item{Table: "lock", Key: "live/room", Value: "play", Revision: 1})
	if err := itemfile.NewDisk(dir.Path(identity.ItemsFile)).Rewrite(items); err != nil {
		t.Fatal(err)
	}

	user.idAt(t, folder, "node", "beside") // a peer that runs is another one

	place, err := user.find(t, folder, dir.Lock(), "node", "renamed")
	if err != nil || !node.IsLockOf(dir.Lock(), place.Path) {
		t.Errorf("a hot restart with another name uses %s, %v; want %s", place.Path, err, dir.Path(""))
	}

	_ = dir.Close()
	user.requireDoubt(t, folder, "mv ", "node", "renamed")
	user.requireDoubt(t, folder, "mv ", "system-api", "9000")
	user.idAt(t, folder, "node", "joiner", "join", "127.0.0.1")
}
