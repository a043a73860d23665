package redislog

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/cluster/release"
)

// denials remembers the last command that Redis did not allow. The heartbeat may still
// work then, so the peer would otherwise look healthy.
type denials struct{ last atomic.Pointer[denial] }

type denial struct {
	err error
	at  time.Time
}

func (d *denials) note(err error) {
	if err != nil && isDenial(err) {
		d.last.Store(&denial{err, time.Now()})
	}
}

// denialHook is the [redis.Hook] that feeds denials.
type denialHook struct{ *denials }

func (d denialHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		err := next(ctx, command)
		if command.Name() != "hello" { // the client falls back to AUTH
			d.note(err)
		}
		return err
	}
}

func (denialHook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (denialHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// Denial returns the error of a command that Redis has not allowed within the last minute, or nil.
func (l *Log) Denial() error {
	if last := l.denials.last.Load(); last != nil && time.Since(last.at) < denialMemory {
		return last.err
	}
	return nil
}

// Remedy returns the operator's next step for an error of [Node.Decisive] or [Log.Denial].
func Remedy(err error) string {
	switch {
	case errors.Is(err, release.ErrTooOld):
		return release.Remedy
	case mentions(err, "WRONGPASS", "NOAUTH"):
		return "correct the user and password in -redis-url or -redis-password, and restart the peer"
	case isDenial(err):
		return "give the Redis user the permissions in docs/reference/redis.md; ACL LOG shows what it lacks"
	case mentions(err, "OOM "):
		return "free memory in Redis, or raise its maxmemory"
	case mentions(err, "READONLY"):
		return "this Redis is a replica: promote it, or give the peer the address of the master"
	default:
		return "check Redis from this host (redis-cli -h HOST ping); the peer reconnects by itself"
	}
}

func isDenial(err error) bool {
	return mentions(err, "NOPERM", "ACL failure", "user executing the script", "unknown command", "command called from")
}

// mentions searches an error's text, because each version of Redis wraps the errors of scripts differently.
func mentions(err error, texts ...string) bool {
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(err.Error(), text) })
}
