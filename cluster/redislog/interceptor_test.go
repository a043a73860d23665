//go:build full

package redislog_test

import (
	"context"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

// interceptor is a [redis.Hook] that a test can set while the peer runs.
type interceptor struct {
	around atomic.Pointer[func(redis.Cmder, func() error) error]
}

// set passes every later command to around, which calls send to carry it out.
func (h *interceptor) set(around func(c redis.Cmder, send func() error) error) {
	h.around.Store(&around)
}

func (*interceptor) DialHook(next redis.DialHook) redis.DialHook { return next }

func (*interceptor) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (h *interceptor) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, c redis.Cmder) error {
		if around := h.around.Load(); around != nil {
			return (*around)(c, func() error { return next(ctx, c) })
		}
		return next(ctx, c)
	}
}
