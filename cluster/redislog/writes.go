package redislog

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// noteWrite uses the heartbeat's result to track whether Redis accepts writes.
//
// Any error reply counts as a refusal: before version 7, Redis wraps READONLY and similar errors in
// "ERR Error running script". After a failover by DNS, open connections still reach the old master,
// so each refusal triggers a reconnect.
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
