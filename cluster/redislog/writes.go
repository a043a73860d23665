package redislog

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// noteWrite takes the outcome of the write that a peer makes each second to stay present.
// That tells whether Redis takes writes, also while no stream is placed.
//
// Any error reply counts as a refusal. Its text is of no use: before version 7, Redis wraps
// READONLY and its like in "ERR Error running script". After a fail-over by DNS name the open
// connections still lead to the former master, so each refusal replaces them.
func (n *Node) noteWrite(ctx context.Context, err error) {
	if _, refused := errors.AsType[redis.Error](err); !refused || errors.Is(n.contact.err(), errForeign) {
		if n.refusal.Swap(nil) != nil && err == nil {
			n.config.Log.InfoContext(ctx, "Redis takes writes again")
		}
		return
	}
	if n.refusal.Swap(&err) == nil {
		n.config.Log.WarnContext(ctx, "Redis refuses writes: new streams wait, known ones go on", "err", err)
	}
	n.reconnect()
}
