// Package datadir finds the data directory of a peer without -data-dir. A peer that misses its data has no locks, and
// admits everybody. So the working folder does not count, and where two answers are possible, the peer does not start.
//
//	~/.local/state/srsx/
//	    port-12025/                 a peer without -node, by the port of its system API
//	    peer2/                      -node peer2
//	    peer3 -> /opt/srsx-data     a peer that has found ./srsx-data
package datadir

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"srsx/cluster/itemfile"
	"srsx/cluster/node"
	"srsx/cmd/srsx/agent/identity"
	"srsx/cmd/srsx/config"
)

// nearby is used if the working folder has it.
const nearby = "srsx-data"

// Place is where a peer keeps its data.
type Place struct {
	Path string // it may not exist yet

	link    string // the peer's usual place, if that must be made to lead to Path
	linkErr error  // why there is no usual place
}

// Find returns the place of a peer. inherited is the lock from a hot restart, or nil. It changes no file, and
// never fails if -data-dir is set. An error says what the operator can do.
func Find(c *config.Config, env config.Env, inherited *os.File) (Place, error) {
	if c.IsSet("data-dir") {
		return Place{Path: c.DataDir}, nil
	}

	near, _ := filepath.Abs(nearby) // without a working folder, there is none
	root, err := rootOf(c, env)
	if err != nil && isDir(near) {
		return Place{Path: near, linkErr: err}, nil
	}
	if err != nil {
		return Place{}, err
	}

	usual := filepath.Join(root, nameOf(c))
	if inherited != nil {
		return inherit(inherited, usual, near), nil
	}

	if isTaken(near, usual) {
		near = ""
	}

	if isDir(usual) {
		return chooseBetween(usual, near)
	}

	if isDir(near) {
		return Place{Path: near, link: usual}, nil
	}

	return Place{Path: usual}, checkIsNew(c, usual)
}

// Link lets a start from any folder find this place. Call it once the directory is locked.
func (p Place) Link() error {
	if p.link == "" {
		return p.linkErr
	}

	err := os.MkdirAll(filepath.Dir(p.link), 0o700)
	if err != nil {
		return err
	}

	if _, notLink := os.Readlink(p.link); notLink == nil && !isDir(p.link) {
		_ = os.Remove(p.link) // its folder has moved; a failure shows in the next step
	}

	return os.Symlink(p.Path, p.link)
}

// rootOf returns the folder for all peers of this user. It ignores XDG_STATE_HOME, which a shell may have and cron not.
func rootOf(c *config.Config, env config.Env) (string, error) {
	if ofUnit := filepath.SplitList(c.StateDirectory); len(ofUnit) > 0 {
		return ofUnit[0], nil
	}

	home, _ := env("HOME")
	if !filepath.IsAbs(home) {
		account, err := user.Current()
		if err != nil || !filepath.IsAbs(account.HomeDir) {
			return "", errors.New("this user has no home folder; name a folder for the peer's keys")
		}

		home = account.HomeDir
	}

	if runtime.GOOS == "darwin" {
		return filepath.Join(home, "Library", "Application Support", "srsx"), nil
	}

	return filepath.Join(home, ".local", "state", "srsx"), nil
}

// nameOf tells the peers of one host apart.
func nameOf(c *config.Config) string {
	if strings.Trim(c.Node, ".") != "" {
		return url.PathEscape(c.Node)
	}

	_, port, err := net.SplitHostPort(c.SystemAPI)
	if err != nil {
		return "port-off"
	}

	return "port-" + port
}

// inherit finds the directory of the previous process, whatever has changed in the settings since.
func inherit(lock *os.File, usual, near string) Place {
	for _, path := range append(neighborsOf(usual), near) {
		if node.IsLockOf(lock, path) && !isSame(path, usual) {
			return Place{Path: path, link: usual}
		}
	}

	return Place{Path: usual}
}

// isTaken reports whether a peer of this user has linked its place to near.
func isTaken(near, usual string) bool {
	return slices.ContainsFunc(neighborsOf(usual), func(path string) bool {
		_, notLink := os.Readlink(path)
		return notLink == nil && isSame(path, near)
	})
}

// chooseBetween is for a peer whose usual place exists. near may be empty.
func chooseBetween(usual, near string) (Place, error) {
	if !hasPeer(near) || isSame(usual, near) {
		return Place{Path: usual}, nil
	}

	if node.IsInUse(usual) { // two peers that differ only in their IP addresses
		return Place{Path: near, link: usual}, nil
	}

	return Place{}, fmt.Errorf("both %s and %s have a peer's data; name the right one, or move the other away", near, usual)
}

// checkIsNew fails if an empty directory would lose the data that this peer had under another name, or in a
// folder that is gone.
func checkIsNew(c *config.Config, usual string) error {
	if target, err := os.Readlink(usual); err == nil {
		return fmt.Errorf("this peer's data was in %s, which is gone; name its new place, or start without keys after: rm %q", target, usual)
	}

	joinsOnly := len(c.Join)+len(c.RetryJoin) > 0 && c.BootstrapExpect == 0
	if joinsOnly || c.IsEdgeWithToken() { // it takes no clients until it has the keys from other peers
		return nil
	}

	for _, other := range neighborsOf(usual) {
		if hasItems(other) && !node.IsInUse(other) {
			return fmt.Errorf("%s has the keys and rules of a stopped peer with another -node or -system-api. "+
				"If this is that peer: mv %q %q. If it is a new one: mkdir %q", other, other, usual, usual)
		}
	}

	return nil
}

// neighborsOf returns the places of all peers of this user.
func neighborsOf(usual string) (paths []string) {
	root := filepath.Dir(usual)
	entries, _ := os.ReadDir(root) // there is none before the first start
	for _, entry := range entries {
		paths = append(paths, filepath.Join(root, entry.Name()))
	}

	return paths
}

// hasItems reports whether a directory may have keys or rules. A damaged file may.
func hasItems(dir string) bool {
	if !isDir(dir) {
		return false
	}

	items, _, err := itemfile.Read(filepath.Join(dir, identity.ItemsFile))

	return err != nil || items.Len() > 0
}

func hasPeer(dir string) bool {
	if !isDir(dir) {
		return false
	}

	_, err := node.InspectDataDir(dir)

	return !errors.Is(err, os.ErrNotExist)
}

func isDir(path string) bool {
	info, err := os.Stat(path)

	return err == nil && info.IsDir()
}

func isSame(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)

	return errA == nil && errB == nil && os.SameFile(first, second)
}
