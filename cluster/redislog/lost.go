package redislog

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed"
	"errors"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/redis/go-redis/v9"

	"srsx/fsm"
)

// Redis may lose what it took: it starts empty, or with what it last saved, or a
// replica that lagged is promoted. Then its log does not have the last entry that
// a peer knows. Whoever knows more than Redis gives it all; whoever finds that
// Redis went on without that takes what is there, says again what is missing, and
// claims what it held.

// realign makes this peer's state and the log one again.
func (l *Log) realign(ctx context.Context, found answer) error {
	if l.position.compare(found.newest) > 0 {
		return l.give(ctx, found.newest)
	}
	return l.take(ctx)
}

// errMoved means that the log got another base while it was read: it is read anew.
var errMoved = errors.New("the log changed while it was read")

// give makes this peer's state the base of the log, which goes on from there,
// unless somebody else did it since it ended with newest.
func (l *Log) give(ctx context.Context, newest position) error {
	if kept, err := l.rebase(ctx, newest); err != nil || !kept {
		return err
	}
	l.config.Log.WarnContext(ctx, "Redis had lost entries of the log: this peer put them back",
		"had", newest.time(), "has", l.position.time())
	return nil
}

// rebase keeps the state as it is; only whoever applies calls it.
func (l *Log) rebase(ctx context.Context, newest position) (kept bool, err error) {
	base, err := baseOf(l.capture())
	if err != nil {
		return false, err
	}
	const slack = 4096 // entries for peers that are slow
	kept, err = redis.NewScript(keepScript).Run(ctx, l.client(), []string{l.keys.log, l.keys.base},
		l.position.String(), base, newest.String(), slack, keepFor.Milliseconds()).Bool()
	return kept, l.explain(err)
}

//go:embed keep.lua
var keepScript string

// baseOf returns what the log keeps of a state. It is of the first version, as entries
// are: no peer knows what the others can read.
func baseOf(s *fsm.Snapshot) ([]byte, error) {
	var base bytes.Buffer
	_, err := s.For(fsm.FirstVersion).WriteTo(&base)
	return base.Bytes(), err
}

// take makes the state what the log says, and has this peer say again what Redis
// has lost. Commands may be applied twice, so that it does no harm if others do, too.
func (l *Log) take(ctx context.Context) error {
	found, err := l.load(ctx)
	if err != nil {
		return err
	}
	again, err := l.lost(found)
	if err != nil {
		return err
	}
	if len(again) > 0 {
		l.config.Log.WarnContext(ctx, "Redis went on without what this peer knows: it is said again", "commands", len(again))
		l.chores = append(again, l.chores...)
	}
	l.recent = recent{entries: []entry{{position: found.last}}}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = found.state
	l.config.Observer.Restored(found.state)
	l.moveTo(found.last)
	return nil
}

// lost returns the commands by which the log gets back what it lacks of all that this
// peer knows.
func (l *Log) lost(found contents) ([]fsm.Command, error) {
	var again []fsm.Command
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
			again = append(again, commands...)
		}
	// A log has all that came after its base. What this peer knows and is older than
	// that may just have been trimmed, but not from a log that bears another name.
	case found.base.compare(l.position) < 0, named && is.ID != was.ID:
		again = found.state.Regain(l.state, found.common)
	}
	if len(again) == 0 {
		return nil, nil
	}
	then, err := l.preview(found, again)
	if err != nil {
		return nil, err
	}
	return append(again, l.claims(l.state, then)...), nil
}

// preview returns the state that commands will lead to.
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

// contents is what the log has in Redis.
type contents struct {
	state      *fsm.State // that it leads to
	base, last position
	entries    map[position]bool // from the base on
	common     []fsm.Origin      // before the first entry that is newer than this peer's last
}

// load reads the log from its base on.
func (l *Log) load(ctx context.Context) (found contents, err error) {
	base, err := l.client().HMGet(ctx, l.keys.base, "id", "state").Result()
	if err != nil {
		return found, l.explain(err)
	}
	found.state, found.entries = fsm.NewState(), make(map[position]bool)
	if id := text(base, 0); id != "" {
		if found.base, err = parsePosition(id); err == nil {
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

// claims returns the commands by which this peer gets back the streams that it
// held and that were placed elsewhere by somebody who did not know: of two
// placements the one with the lower generation wins. Those that are placed
// nowhere, or where they were, the balancer sees to.
func (l *Log) claims(before, now *fsm.State) []fsm.Command {
	var commands []fsm.Command
	for _, self := range before.Holders() {
		if self.Peer != l.config.ID {
			continue
		}
		for _, stream := range before.HeldBy(self) {
			mine, _ := before.Placement(stream)
			theirs, placed := now.Placement(stream)
			if !placed || theirs.Origin == mine.Origin && theirs.Incarnation == mine.Incarnation {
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

// takeOver replaces one placement by another. A placement can be undone by whoever
// alone holds it, so that this peer makes itself that first. Sessions stay where
// they are, on both sides.
func takeOver(mine, theirs fsm.Placement, self fsm.Holder) []fsm.Command {
	s, generation := theirs.Stream, theirs.Generation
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

// leaveToOthers returns how long this peer still adds nothing to the log: it knows
// nothing, and the log is empty or was not read yet. If Redis has lost it, whoever knows
// more puts it back as soon as Redis answers.
func (l *Log) leaveToOthers() time.Duration {
	switch {
	case l.position != position{}:
		return 0
	case l.empty.IsZero():
		return l.config.Patience
	default:
		return l.config.Patience - time.Since(l.empty)
	}
}

// begin names the fleet, if nobody has, so that its peers share a secret.
func (l *Log) begin(ctx context.Context) {
	if l.empty.IsZero() && l.position == (position{}) {
		l.empty = time.Now()
		l.config.Log.InfoContext(ctx, "the log in Redis is empty: peers that know what was in it go first", "wait", l.config.Patience)
	}
	if l.leaveToOthers() > 0 {
		return
	}
	if _, founded := l.state.Cluster(); !founded && len(l.chores) == 0 {
		c := fsm.Found{ID: uuid.NewString()}
		_, _ = rand.Read(c.Secret[:]) // never fails
		l.chores = append(l.chores, c)
	}
}
