package gossip

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"srsx/cluster/internal/durable"
	"srsx/lb/jobs"
)

// savePeers more peers add another saveInterval, because each write has all of them.
const savePeers = 25

// ReadMembers reads a [Config.PeersFile]. A missing file has no members.
func ReadMembers(file string) (members []Member, err error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &members)
	}
	return members, err
}

// loadMembers restores the roster. The file is only a hint, so a damaged one is ignored.
func (g *Gossip) loadMembers() {
	members, err := ReadMembers(g.cfg.PeersFile)
	if err != nil {
		g.log.Warn("cannot read the known peers", "file", g.cfg.PeersFile, "err", err, "next", "check the free space and the permissions of -data-dir")
		return
	}
	g.roster.restore(members)
}

// maintainRoster prunes and saves the roster until ctx ends.
func (g *Gossip) maintainRoster(ctx context.Context) {
	defer g.saveMembers()
	for jobs.Sleep(ctx, saveInterval*time.Duration(1+g.roster.size()/savePeers)) {
		g.roster.prune(time.Now())
		g.saveMembers()
	}
}

func (g *Gossip) saveMembers() {
	if g.cfg.PeersFile == "" || !g.roster.unsaved.Swap(false) {
		return
	}
	members := g.roster.others(anyRecord)
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	data, err := json.MarshalIndent(members, "", "  ")
	if err == nil {
		err = durable.WriteFile(g.cfg.PeersFile, append(data, '\n'))
	}
	if err != nil {
		g.log.Warn("cannot save the known peers", "file", g.cfg.PeersFile, "err", err, "next", "check the free space and the permissions of -data-dir")
	}
}
