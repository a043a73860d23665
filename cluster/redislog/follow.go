package redislog

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"srsx/cluster/internal/async"
	"srsx/fsm"
	"srsx/lb/jobs"
)

const (
	// maxCommands is the soft limit of commands per entry.
	maxCommands = 1024
	// maxBacklogBatch limits an entry of backlog commands to a few megabytes.
	maxBacklogBatch = 1 << 16
	// maxEntries is the most entries in one reply.
	maxEntries = 1000
)

var errLost = errors.New("entry was lost before it was read back")

var errForeign = errors.New("not written by srsx")

// proposal is a pending Propose.
type proposal struct {
	commands []fsm.Command
	answer   chan outcome // buffered
	internal bool         // from the backlog; requeued on failure
}

type outcome struct {
	results []fsm.Result
	err     error
}

// settle sets the proposal's outcome; the first call wins.
func (p *proposal) settle(o outcome) { async.TrySend(p.answer, o) }

// Propose appends commands and returns their results once this peer has applied them. After
// ErrUnreachable they may still be in the log.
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

// follow appends and applies entries until ctx ends. It is the only writer of the state.
func (l *Log) follow(ctx context.Context) {
	ticker := time.NewTicker(l.config.PollInterval)
	defer ticker.Stop()

	record := jobs.Track(ctx, "redis.follow")
	backoff := jobs.Backoff{Min: minPause, Max: maxPause, Jitter: 0.5}

	for {
		batch := l.nextBatch(ctx, ticker.C)
		if ctx.Err() != nil && len(batch) == 0 {
			return
		}
		err := record(func() error { return l.exchange(ctx, batch) })
		if err == nil && l.needsBase.Swap(false) {
			batch = nil // already settled
			_, err = l.rebase(ctx, l.position)
		}
		if err == nil {
			backoff.Reset()
			if l.contact.made() && l.refusal.Load() == nil {
				l.config.Log.InfoContext(ctx, "Redis is in reach", "log", l.keys.log)
			}
			continue
		}
		for _, p := range batch {
			p.settle(outcome{err: fmt.Errorf("%w: %w", ErrUnreachable, err)})
			if p.internal {
				l.backlog = append(p.commands, l.backlog...)
			}
		}
		if ctx.Err() != nil {
			return
		}
		if l.contact.lost(err) && l.refusal.Load() == nil { // refusals are logged separately
			l.config.Log.WarnContext(ctx, "Redis is out of reach: new streams wait, placed ones continue", "err", err)
		}
		l.emptySince = time.Time{}
		jobs.Sleep(ctx, backoff.Next())
	}
}

// nextBatch waits for work, then collects the proposals queued during the last round trip.
func (l *Log) nextBatch(ctx context.Context, ticker <-chan time.Time) (batch []*proposal) {
	if left := l.recoveryWaitLeft(); left > 0 {
		select {
		case <-ctx.Done():
		case <-l.grown:
		case <-ticker:
		case <-time.After(left):
		}
		return nil // only read; proposals wait
	}
	count := min(len(l.backlog), maxBacklogBatch)
	if count > 0 {
		batch = append(batch, &proposal{l.backlog[:count:count], make(chan outcome, 1), true})
		l.backlog = l.backlog[count:]
	} else {
		select {
		case <-ctx.Done():
		case p := <-l.proposals:
			batch = append(batch, p)
			count = len(p.commands)
		case <-l.grown:
		case <-ticker:
		}
	}
	for count < maxCommands {
		select {
		case p := <-l.proposals:
			batch = append(batch, p)
			count += len(p.commands)
		default:
			return batch
		}
	}
	return batch
}

// exchange appends a batch and applies all new entries.
func (l *Log) exchange(ctx context.Context, batch []*proposal) error {
	if err := l.checkFleet(ctx); err != nil {
		return err
	}
	l.exchanges.Add(1)
	entry := encode(batch)
	nonce := rand.Uint64()
	awaited := entry != nil // until our entry is applied
	for {
		found, err := l.append(ctx, l.position, nonce, entry)
		if err != nil {
			return err
		}
		if !found.known {
			if err := l.resync(ctx, found); err != nil && !errors.Is(err, errMoved) {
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
		entry = nil // already appended
	}
	if awaited {
		return errLost
	}
	for _, p := range batch {
		p.settle(outcome{}) // barriers have no entry
	}
	l.ensureFounded(ctx)
	return nil
}

// encode returns a batch as one entry, or nil if it has no commands.
func encode(batch []*proposal) []byte {
	var commands []fsm.Command
	for _, p := range batch {
		commands = append(commands, p.commands...)
	}
	if len(commands) == 0 {
		return nil
	}
	return fsm.AppendBatch(nil, time.Time{}, commands) // Redis supplies the time
}

// deliver gives each proposal its part of the results.
func deliver(batch []*proposal, results []fsm.Result) {
	for _, p := range batch {
		p.settle(outcome{results: results[:len(p.commands):len(p.commands)]})
		results = results[len(p.commands):]
	}
}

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

// applyTo uses Redis's timestamp as the index. A placement that is made again after a data loss
// then has a higher generation than the lost one.
func applyTo(s *fsm.State, p position, commands []fsm.Command) []fsm.Result {
	s.SkipTo(p.at)
	return s.Apply(p.at, p.time(), commands...)
}

// moveTo sets the position and wakes Await. The caller holds l.mu.
func (l *Log) moveTo(p position) {
	l.position = p
	l.clock.now(l.state.Now()) // the entry may be ahead of this peer's estimate
	close(l.moved)
	l.moved = make(chan struct{})
}

func (l *Log) decode(e entry) ([]fsm.Command, error) {
	_, commands, err := fsm.DecodeBatch([]byte(e.batch))
	if err != nil {
		return nil, l.explain(fmt.Errorf("entry %s of %s: %w", e.position, l.keys.log, err))
	}
	return commands, nil
}
