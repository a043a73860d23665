package redislog

import "github.com/redis/go-redis/v9"

// Rebase requests a new base after the next exchange.
func (l *Log) Rebase() { l.needsBase.Store(true) }

// Hook intercepts the log's Redis commands. Call it before Run: the client reads its hooks without a lock.
func (l *Log) Hook(h redis.Hook) { clientOf(l).AddHook(h) }
