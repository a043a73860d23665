package redislog

import "github.com/redis/go-redis/v9"

// Backoff is the pause after another one.
var Backoff = backoff

// Rebase has the log get a new base with the next exchange.
func (l *Log) Rebase() { l.long.Store(true) }

// Hook has h see what the peer says to Redis from now on.
func (l *Log) Hook(h redis.Hook) { l.client().AddHook(h) }
