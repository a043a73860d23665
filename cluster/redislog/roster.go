package redislog

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/cluster/internal/durable"
)

// A peer without Redis goes on serving, and also starts again from its disk. So a change must name every
// peer that is absent, long after its lease has ended. The roster remembers them. Each peer has a copy in
// memory and on its disk, and merges it with a hash in Redis.

// The errors of [Node.ForceLeave].
var (
	ErrUnknownPeer = errors.New("no peer has this name")
	ErrPeerRuns    = errors.New("the peer still runs; stop it first")
)

// rosterEntry is stored as JSON. The later one wins.
type rosterEntry struct {
	At   time.Time `json:"at"` // by the clock of Redis
	Left bool      `json:"left,omitempty"`
}

// rosterFile is the copy on the disk.
type rosterFile struct {
	Log   string                 `json:"log"` // see Server.Locate
	Peers map[string]rosterEntry `json:"peers"`
}

type roster struct {
	merging sync.Mutex // guards the next two fields, and is held during a merge
	merged  time.Time
	saved   map[string]rosterEntry

	entries atomic.Value // a map[string]rosterEntry by name; replaced and never changed
}

func (r *roster) get() map[string]rosterEntry {
	entries, _ := r.entries.Load().(map[string]rosterEntry)
	return entries
}

// loadRoster ignores a file that is damaged or of another log. Redis and the other peers have copies.
func (n *Node) loadRoster() {
	var file rosterFile
	text, err := os.ReadFile(n.config.RosterFile)
	if err == nil && json.Unmarshal(text, &file) == nil && file.Log == n.config.Server.Locate(n.config.Fleet) {
		n.roster.saved = file.Peers
		n.roster.entries.Store(file.Peers)
	}
}

// Members returns the names of the live peers and of the absent ones, sorted.
func (n *Node) Members() []string {
	names := n.liveNames()
	for name, entry := range n.roster.get() {
		if !entry.Left {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	return slices.Compact(names)
}

// Absent returns the names of the members without a lease, sorted. They have stopped, or lost Redis.
func (n *Node) Absent() []string {
	live := n.liveNames()

	return slices.DeleteFunc(n.Members(), func(name string) bool {
		_, isLive := slices.BinarySearch(live, name)
		return isLive
	})
}

func (n *Node) liveNames() (sorted []string) {
	for _, p := range n.presence.Load().peers {
		sorted = append(sorted, p.Name)
	}

	return sorted
}

// ForceLeave removes an absent peer from the members, until it returns.
func (n *Node) ForceLeave(ctx context.Context, name string) error {
	if _, _, err := n.heartbeat(ctx, ""); err != nil { // it may have stopped a moment ago
		return errors.Join(ErrUnreachable, err)
	}
	if slices.Contains(n.liveNames(), name) {
		return ErrPeerRuns
	}
	if _, known := n.roster.get()[name]; !known {
		return ErrUnknownPeer
	}

	n.roster.merging.Lock()
	defer n.roster.merging.Unlock()

	if err := n.mergeRoster(ctx, name); err != nil {
		return errors.Join(ErrUnreachable, err)
	}

	return nil
}

// rosterLoop merges the roster after heartbeats, until ctx ends. A slow disk must not delay those.
func (n *Node) rosterLoop(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.heard:
			n.keepRoster(ctx)
		}
	}
}

func (n *Node) keepRoster(ctx context.Context) {
	n.roster.merging.Lock()
	defer n.roster.merging.Unlock()

	entries := n.roster.get()
	hasNewcomer := slices.ContainsFunc(n.liveNames(), func(name string) bool {
		entry, known := entries[name]
		return !known || entry.Left
	})

	if hasNewcomer || len(n.Absent()) > 0 || time.Since(n.roster.merged) > rosterInterval {
		_ = n.mergeRoster(ctx) // the next heartbeat tries again
	}
}

// mergeRoster gives Redis, memory and disk the latest entry of each peer. The caller holds n.roster.merging.
func (n *Node) mergeRoster(ctx context.Context, leaving ...string) error {
	stored, now, err := n.readRoster(ctx)
	if err != nil {
		return err
	}

	entries := maps.Clone(stored)
	for name, own := range n.roster.get() {
		if own.At.After(entries[name].At) {
			entries[name] = own
		}
	}

	for _, name := range n.liveNames() {
		entry := entries[name]
		hasReturned := entry.Left && now.Sub(entry.At) > heartbeatInterval // our list may be that old
		if hasReturned || now.Sub(entry.At) > rosterRenewal {
			entries[name] = rosterEntry{At: now}
		}
	}
	for _, name := range leaving {
		entries[name] = rosterEntry{At: now, Left: true}
	}
	maps.DeleteFunc(entries, func(_ string, entry rosterEntry) bool { return now.Sub(entry.At) > RosterTTL })

	n.roster.entries.Store(entries)
	err = n.writeRoster(ctx, stored, entries)
	if err == nil {
		n.roster.merged = time.Now()
	}
	n.saveRoster(entries)

	return err
}

// Roster returns about when each member was last seen, and when each former one was removed.
func (l *Log) Roster(ctx context.Context) (members, removed map[string]time.Time, err error) {
	entries, now, err := l.readRoster(ctx)
	if err != nil {
		return nil, nil, l.explain(err)
	}

	maps.DeleteFunc(entries, func(_ string, entry rosterEntry) bool { return now.Sub(entry.At) > RosterTTL })

	members = make(map[string]time.Time)
	removed = make(map[string]time.Time)
	for name, entry := range entries {
		if entry.Left {
			removed[name] = entry.At
		} else {
			members[name] = entry.At
		}
	}

	return members, removed, nil
}

func (l *Log) readRoster(ctx context.Context) (entries map[string]rosterEntry, now time.Time, err error) {
	fields, err := clientOf(l).HGetAll(ctx, l.keys.members).Result()
	if err != nil {
		return nil, now, err
	}

	entries = make(map[string]rosterEntry)
	for name, text := range fields {
		var entry rosterEntry
		_ = json.Unmarshal([]byte(text), &entry) // unreadable: expired
		entries[name] = entry
	}

	now, err = clientOf(l).Time(ctx).Result()

	return entries, now.UTC(), err
}

func (n *Node) writeRoster(ctx context.Context, stored, entries map[string]rosterEntry) error {
	pipeline := clientOf(n.Log).Pipeline()
	for name, entry := range entries {
		if !entry.At.Equal(stored[name].At) {
			text, _ := json.Marshal(entry) // cannot fail
			pipeline.HSet(ctx, n.keys.members, name, text)
		}
	}
	for name := range stored {
		if _, kept := entries[name]; !kept {
			pipeline.HDel(ctx, n.keys.members, name)
		}
	}
	pipeline.PExpire(ctx, n.keys.members, keyTTL)

	_, err := pipeline.Exec(ctx)

	return err
}

// saveRoster leaves a failure to the next merge.
func (n *Node) saveRoster(entries map[string]rosterEntry) {
	isSaved := maps.EqualFunc(entries, n.roster.saved, func(a, b rosterEntry) bool { return a.At.Equal(b.At) })
	if isSaved || n.config.RosterFile == "" {
		return
	}

	text, _ := json.Marshal(rosterFile{Log: n.config.Server.Locate(n.config.Fleet), Peers: entries}) // cannot fail
	if durable.WriteFile(n.config.RosterFile, text) == nil {
		n.roster.saved = entries
	}
}
