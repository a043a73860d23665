package main

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"srsx/cluster/redislog"
)

// redisConfig is where Redis is, in SRS's words or as a URL.
type redisConfig struct {
	host, password, url string
	port, db            int
}

// redisSettings are those of -lb redis. An environment made for several peers
// starts one as well: without -lb redis they do nothing.
func redisSettings() []setting {
	return []setting{
		text("redis-host", "PROXY_REDIS_HOST", "127.0.0.1", "Redis, for -lb redis", func(c *config) *string { return &c.redis.host }),
		count("redis-port", "PROXY_REDIS_PORT", "6379", "its port", 1, 65535, func(c *config) *int { return &c.redis.port }),
		secret("redis-password", "PROXY_REDIS_PASSWORD", "its password", func(c *config) *string { return &c.redis.password }),
		count("redis-db", "PROXY_REDIS_DB", "0", "its database", 0, 1<<20, func(c *config) *int { return &c.redis.db }),
		secret("redis-url", "PROXY_REDIS_URL", "instead of these: redis:// or, over TLS, rediss://[user:password@]host:port[/db], "+
			"with ?master=NAME for Sentinel and ?cluster=true for Redis Cluster", func(c *config) *string { return &c.redis.url }),
	}
}

// validateRedis completes where Redis is.
func (c *config) validateRedis() (err error) {
	if c.lb == "redis" && c.clustered() {
		return errors.New("lb redis and the settings that form a cluster (join, retry-join, bootstrap-expect) exclude each other")
	}
	if c.redis.url == "" {
		c.redisServer = redislog.At(net.JoinHostPort(c.redis.host, strconv.Itoa(c.redis.port)), c.redis.password, c.redis.db)
		return nil
	}
	if c.redisServer, err = redislog.ParseURL(c.redis.url); err != nil {
		return fmt.Errorf("redis-url: %w", err)
	}
	return nil
}
