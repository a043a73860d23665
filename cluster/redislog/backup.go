package redislog

import (
	"context"
	_ "embed"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/fsm"
)

// Barrier waits until this peer has applied every entry acknowledged before the call.
func (l *Log) Barrier(ctx context.Context) error {
	_, err := l.Propose(ctx)
	return err
}

// LastContact returns when Redis last answered; zero: never.
func (l *Log) LastContact() time.Time {
	if last := l.contact.last.Load(); last != nil {
		return *last
	}
	return time.Time{}
}

// SaveSnapshot writes this peer's state as a backup.
func (l *Log) SaveSnapshot(w io.Writer) error {
	_, err := l.capture().WriteTo(w)
	return err
}

func (l *Log) capture() *fsm.Snapshot {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Snapshot()
}

// RestoreSnapshot replaces the fleet's state, except its identity, with a backup. The backup
// becomes the base of a new log. Each peer then misses its last entry and reloads.
func (l *Log) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	state, err := fsm.Restore(r)
	if err != nil {
		return err
	}
	if err := l.Barrier(ctx); err != nil {
		return err
	}
	var last position
	l.View(func(now *fsm.State) {
		state.MergeLive(now)
		last = l.position
	})
	if err := l.replace(ctx, last, state); err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	return l.Barrier(ctx)
}

//go:embed replace.lua
var replaceScript string

// replace starts a new log from a state and carries over the entries after last.
func (l *Log) replace(ctx context.Context, last position, by *fsm.State) error {
	base, err := baseOf(by.Snapshot())
	if err != nil {
		return err
	}
	nonce := rand.Uint64()
	known, err := redis.NewScript(replaceScript).Run(ctx, clientOf(l), []string{l.keys.log, l.keys.base},
		last.String(), base, nonce, keyTTL.Milliseconds(), l.Now().UnixMicro()).Bool()
	if err == nil && !known {
		err = errMoved
	}
	return l.explain(err)
}
