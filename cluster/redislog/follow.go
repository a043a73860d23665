package redislog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"srsx/fsm"
)

const (
	// maxCommands is how many commands one entry gets, more or less.
	maxCommands = 1024
	// maxChores is how many of its own a peer adds at once: some megabytes.
	maxChores = 1 << 16
	// maxEntries is how many entries one answer of Redis has.
	maxEntries = 1000
	// proposeTimeout bounds the wait of callers who set no limit.
	proposeTimeout = 5 * time.Second
)

// errLost means that Redis took an entry and lost it before it was read.
var errLost = errors.New("entry was lost at once")

// errForeign means that our keys hold what no srsx wrote.
var errForeign = errors.New("not written by srsx")

// proposal is one Propose that waits for its answer.
type proposal struct {
	commands []fsm.Command
	answer   chan outcome // buffered
	chore    bool         // of this node itself, which goes on until it is done
}

type outcome struct {
	results []fsm.Result
	err     error
}

// settle gives a proposal its outcome, unless it has one.
func (p *proposal) settle(o outcome) {
	select {
	case p.answer <- o:
	default:
	}
}

// Propose returns what commands did once they are in the log and this peer has
// applied them. On ErrOutOfReach they may be in the log all the same.
func (l *Log) Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	p := &proposal{commands: commands, answer: make(chan outcome, 1)}
	select {
	case l.proposals <- p:
	case <-ctx.Done():
		return nil, errors.Join(context.Cause(ctx), l.Decisive())
	}
	select {
	case out := <-p.answer:
		return out.results, out.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// follow appends to the log and applies it until ctx ends. It is the only writer
// of the state.
func (l *Log) follow(ctx context.Context) {
	pace := time.NewTicker(l.config.Sweep)
	defer pace.Stop()
	var pause time.Duration
	for {
		batch, ok := l.gather(ctx, pace.C)
		if !ok {
			return
		}
		err := l.exchange(ctx, batch)
		if err == nil && l.long.Swap(false) {
			batch = nil // has its answers
			_, err = l.rebase(ctx, l.position)
		}
		if err == nil {
			pause = 0
			if l.contact.made() && l.refusal.Load() == nil {
				l.config.Log.InfoContext(ctx, "Redis is in reach", "log", l.keys.log)
			}
			continue
		}
		for _, p := range batch {
			p.settle(outcome{err: fmt.Errorf("%w: %w", ErrOutOfReach, err)})
			if p.chore {
				l.chores = append(p.commands, l.chores...)
			}
		}
		if ctx.Err() != nil {
			return
		}
		if l.contact.lost(err) && l.refusal.Load() == nil { // a refusal has its own line
			l.config.Log.WarnContext(ctx, "Redis is out of reach: new streams wait, known ones go on", "err", err)
		}
		l.empty = time.Time{}
		pause = backoff(pause)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// gather waits until there is something to ask Redis for and returns the
// proposals that wait: a batch is what came during the exchange before.
func (l *Log) gather(ctx context.Context, pace <-chan time.Time) (batch []*proposal, ok bool) {
	if left := l.leaveToOthers(); left > 0 {
		select {
		case <-ctx.Done():
			return nil, false
		case <-l.grown:
		case <-pace:
		case <-time.After(left):
		}
		return nil, true // what is proposed waits
	}
	count := min(len(l.chores), maxChores)
	if count > 0 {
		batch = append(batch, &proposal{l.chores[:count:count], make(chan outcome, 1), true})
		l.chores = l.chores[count:]
	} else {
		select {
		case <-ctx.Done():
			return nil, false
		case p := <-l.proposals:
			batch, count = append(batch, p), len(p.commands)
		case <-l.grown:
		case <-pace:
		}
	}
	for count < maxCommands {
		select {
		case p := <-l.proposals:
			batch, count = append(batch, p), count+len(p.commands)
		default:
			return batch, true
		}
	}
	return batch, true
}

// exchange appends a batch to the log and applies all that this peer did not know.
func (l *Log) exchange(ctx context.Context, batch []*proposal) error {
	entry, nonce := encode(batch), rand.Uint64() //nolint:gosec // a name
	awaited := entry != nil                      // the results of the entry
	for {
		found, err := l.append(ctx, l.position, nonce, entry)
		if err != nil {
			return err
		}
		if !found.known {
			if err := l.realign(ctx, found); err != nil && !errors.Is(err, errMoved) {
				return err
			}
			continue
		}
		for _, e := range found.entries {
			results, err := l.apply(e)
			if err != nil {
				return err
			}
			if e.position.nonce == nonce {
				deliver(batch, results)
				awaited = false
			}
		}
		if len(found.entries) < maxEntries {
			break
		}
		entry = nil // is in the log
	}
	if awaited {
		return errLost
	}
	for _, p := range batch {
		p.settle(outcome{}) // who only asked for what is new
	}
	l.begin(ctx)
	return nil
}

// encode makes one entry of a batch; nil: there is nothing to append.
func encode(batch []*proposal) []byte {
	var commands []fsm.Command
	for _, p := range batch {
		commands = append(commands, p.commands...)
	}
	if len(commands) == 0 {
		return nil
	}
	return fsm.AppendBatch(nil, fsm.FirstVersion, time.Time{}, commands) // Redis says when it was
}

// deliver gives each proposal its part of the results.
func deliver(batch []*proposal, results []fsm.Result) {
	for _, p := range batch {
		p.settle(outcome{results: results[:len(p.commands):len(p.commands)]})
		results = results[len(p.commands):]
	}
}

// apply applies one entry to the state.
func (l *Log) apply(e entry) ([]fsm.Result, error) {
	commands, err := l.decode(e)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	results := applyTo(l.state, e.position, commands)
	l.config.Observer.Applied(l.state, e.position.time(), results)
	l.moveTo(e.position)
	l.recent.add(e)
	return results, nil
}

// applyTo has placements numbered by the time at which Redis took them: where it
// loses some, those that are made again are the younger ones.
func applyTo(s *fsm.State, p position, commands []fsm.Command) []fsm.Result {
	s.SkipTo(p.at)
	return s.Apply(p.at, p.time(), commands...)
}

// moveTo tells those who wait that the state is another. l.mu is held.
func (l *Log) moveTo(p position) {
	l.position, l.since = p, time.Now()
	close(l.moved)
	l.moved = make(chan struct{})
}

// entry is one entry of the log.
type entry struct {
	position position
	batch    string
}

// recent is the last entries that a peer knows, in case Redis loses them.
type recent struct {
	entries []entry
	size    int // bytes
}

func (r *recent) add(e entry) {
	const most = 4 << 20 // bytes
	if r.size += len(e.batch); r.size > most {
		half := len(r.entries) / 2
		for _, old := range r.entries[:half] {
			r.size -= len(old.batch)
		}
		r.entries = slices.Clone(r.entries[half:])
	}
	r.entries = append(r.entries, e)
}

// after returns the entries after the last one that a log has, too. Shared is false if
// it has none of them.
func (r *recent) after(log map[position]bool) (entries []entry, shared bool) {
	for i, e := range slices.Backward(r.entries) {
		if log[e.position] {
			return r.entries[i+1:], true
		}
	}
	return nil, false
}

func (l *Log) decode(e entry) ([]fsm.Command, error) {
	_, commands, err := fsm.DecodeBatch([]byte(e.batch))
	if err != nil {
		return nil, l.explain(fmt.Errorf("entry %s of %s: %w", e.position, l.keys.log, err))
	}
	return commands, nil
}
