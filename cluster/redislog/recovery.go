package redislog

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/redis/go-redis/v9"

	"srsx/fsm"
)

// Redis can lose acknowledged writes: it restarts empty or from an old dump, or a lagging replica
// is promoted. A peer notices because the log lacks its last entry. A peer that is ahead uploads
// its state. If the log has diverged, the peer reloads it, proposes the lost commands again and
// reclaims its streams.

// recent holds the latest entries, to replay them if Redis loses them.
type recent struct {
	entries []entry
	size    int // bytes
}

func (r *recent) add(e entry) {
	const limit = 4 << 20 // bytes
	r.size += len(e.batch)
	if r.size > limit {
		half := len(r.entries) / 2
		for _, old := range r.entries[:half] {
			r.size -= len(old.batch)
		}
		r.entries = slices.Clone(r.entries[half:])
	}
	r.entries = append(r.entries, e)
}

// after returns the entries after the last one that is also in log, if there is one.
func (r *recent) after(log map[position]bool) (entries []entry, shared bool) {
	for i, e := range slices.Backward(r.entries) {
		if log[e.position] {
			return r.entries[i+1:], true
		}
	}
	return nil, false
}

// resync reconciles this peer's state with the log.
func (l *Log) resync(ctx context.Context, found appendReply) error {
	if l.position.compare(found.newest) > 0 {
		return l.upload(ctx, found.newest)
	}
	return l.reload(ctx)
}

// errMoved means that the base changed during a read, which must be retried.
var errMoved = errors.New("the log changed while it was read")

// upload makes this peer's state the base, provided that the log still ends at newest.
func (l *Log) upload(ctx context.Context, newest position) error {
	if stored, err := l.rebase(ctx, newest); err != nil || !stored {
		return err
	}
	l.config.Log.WarnContext(ctx, "Redis had lost entries of the log: this peer restored them",
		"had", newest.time(), "has", l.position.time(), "next", "turn on persistence in Redis, and set maxmemory-policy noeviction")
	return nil
}

// rebase stores the current state as the base. Only follow may call it.
func (l *Log) rebase(ctx context.Context, newest position) (stored bool, err error) {
	base, err := baseOf(l.capture())
	if err != nil {
		return false, err
	}
	const slack = 4096 // entries retained for slow peers
	stored, err = redis.NewScript(rebaseScript).Run(ctx, clientOf(l), []string{l.keys.log, l.keys.base},
		l.position.String(), base, newest.String(), slack, keyTTL.Milliseconds()).Bool()
	return stored, l.explain(err)
}

//go:embed rebase.lua
var rebaseScript string

// baseOf encodes a base.
func baseOf(s *fsm.Snapshot) ([]byte, error) {
	var base bytes.Buffer
	_, err := s.WriteTo(&base)
	return base.Bytes(), err
}

// reload replaces the state with the log's and queues the commands that Redis lost. Commands are
// idempotent, so several peers may do this.
func (l *Log) reload(ctx context.Context) error {
	found, err := l.load(ctx)
	if err != nil {
		return err
	}
	missing, err := l.lostCommands(found)
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		l.config.Log.WarnContext(ctx, "the log in Redis has diverged: proposing lost commands again", "commands", len(missing),
			"next", "turn on persistence in Redis, and set maxmemory-policy noeviction")
		l.backlog = append(missing, l.backlog...)
	}
	l.recent = recent{entries: []entry{{position: found.last}}}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = found.state
	l.config.Observer.Restored(found.state)
	l.moveTo(found.last)
	return nil
}

// lostCommands returns the commands that restore what this peer has and the log lacks.
func (l *Log) lostCommands(found contents) ([]fsm.Command, error) {
	var missing []fsm.Command
	entries, shared := l.recent.after(found.entries)
	was, named := l.state.Cluster()
	is, _ := found.state.Cluster()
	switch {
	case shared:
		for _, e := range entries {
			commands, err := l.decode(e)
			if err != nil {
				return nil, err
			}
			missing = append(missing, commands...)
		}
	// A position before the base may just have been trimmed, unless the fleet's id differs.
	case found.base.compare(l.position) < 0, named && is.ID != was.ID:
		missing = found.state.RecoveryCommands(l.state, found.common)
	}
	if len(missing) == 0 {
		return nil, nil
	}
	then, err := l.preview(found, missing)
	if err != nil {
		return nil, err
	}
	return append(missing, l.claims(l.state, then)...), nil
}

// preview applies commands to a copy of the state.
func (l *Log) preview(found contents, commands []fsm.Command) (*fsm.State, error) {
	var state bytes.Buffer
	if _, err := found.state.Snapshot().WriteTo(&state); err != nil {
		return nil, err
	}
	then, err := fsm.Restore(&state)
	if err == nil {
		applyTo(then, position{at: found.last.at + 1}, commands)
	}
	return then, err
}

// contents is a full read of the log.
type contents struct {
	state      *fsm.State // after the last entry
	base, last position
	entries    map[position]bool // from the base on
	common     []fsm.Origin      // the origins at the point where the log diverged from this peer
}

// load reads the log from its base on.
func (l *Log) load(ctx context.Context) (found contents, err error) {
	base, err := clientOf(l).HMGet(ctx, l.keys.base, "id", "state").Result()
	if err != nil {
		return found, l.explain(err)
	}
	found.state = fsm.NewState()
	found.entries = make(map[position]bool)
	if id := text(base, 0); id != "" {
		found.base, err = parsePosition(id)
		if err == nil {
			found.state, err = fsm.Restore(strings.NewReader(text(base, 1)))
		}
		if err != nil {
			return found, l.explain(err)
		}
		found.entries[found.base] = true
	}
	found.last = found.base
	for {
		next, err := l.append(ctx, found.last, 0, nil)
		if err == nil && !next.known {
			err = errMoved
		}
		if err != nil {
			return found, err
		}
		for _, e := range next.entries {
			commands, err := l.decode(e)
			if err != nil {
				return found, err
			}
			if found.last.compare(l.position) < 0 && e.position.compare(l.position) > 0 {
				found.common = found.state.Origins()
			}
			applyTo(found.state, e.position, commands)
			found.last = e.position
			found.entries[e.position] = true
		}
		if len(next.entries) < maxEntries {
			return found, nil
		}
	}
}

// claims returns the commands that reclaim this peer's streams from placements made after the data
// loss. The lower generation wins. The [Handler] restores unplaced streams itself.
func (l *Log) claims(before, now *fsm.State) []fsm.Command {
	var commands []fsm.Command
	for _, self := range before.Holders() {
		if self.Peer != l.config.ID {
			continue
		}
		for _, stream := range before.HeldBy(self) {
			mine, _ := before.Placement(stream)
			theirs, placed := now.Placement(stream)
			sameOrigin := theirs.Origin == mine.Origin && theirs.Incarnation == mine.Incarnation
			if !placed || sameOrigin {
				continue
			}
			l.conflicts.Add(1)
			if mine.Generation < theirs.Generation && now.Accepts(mine.Origin, mine.Incarnation) {
				commands = append(commands, takeOver(mine, theirs, self)...)
			}
		}
	}
	return commands
}

// takeOver replaces a placement. Only a sole holder may undo one, so this peer first becomes that.
// No session is interrupted.
func takeOver(mine, theirs fsm.Placement, self fsm.Holder) []fsm.Command {
	s := theirs.Stream
	generation := theirs.Generation
	commands := []fsm.Command{fsm.Place{Stream: s, Holder: self}}
	for _, other := range theirs.Holders {
		if other != self {
			commands = append(commands, fsm.Release{Stream: s, Generation: generation, Holder: other})
		}
	}
	return append(commands, fsm.Undo{Stream: s, Generation: generation, Holder: self}, fsm.Place{
		Stream: s, Origin: mine.Origin, Incarnation: mine.Incarnation, Holder: self, Publish: mine.Publishing,
	})
}

// recoveryWaitLeft returns how long a peer without state must still hold back its writes, so that
// other peers can restore a log that Redis lost.
func (l *Log) recoveryWaitLeft() time.Duration {
	switch {
	case l.position != position{}:
		return 0
	case l.emptySince.IsZero():
		return l.config.RecoveryWait
	default:
		return l.config.RecoveryWait - time.Since(l.emptySince)
	}
}

// ensureFounded gives a new fleet its id and shared secret.
func (l *Log) ensureFounded(ctx context.Context) {
	if l.emptySince.IsZero() && l.position == (position{}) {
		l.emptySince = time.Now()
		l.config.Log.InfoContext(ctx, "the log in Redis is empty: waiting for other peers to restore it", "wait", l.config.RecoveryWait)
	}
	if l.recoveryWaitLeft() > 0 {
		return
	}
	if _, founded := l.state.Cluster(); !founded && len(l.backlog) == 0 {
		c := fsm.Found{ID: uuid.New().String()}
		_, _ = rand.Read(c.Secret[:]) // never fails
		l.backlog = append(l.backlog, c)
	}
}
