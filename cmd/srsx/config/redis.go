package config

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"srsx/cluster/redislog"
)

// useRedisLink takes the address of a Kubernetes Service called proxy-redis, unless a setting names
// another Redis.
func (c *Config) useRedisLink(env Env) {
	link, _ := env("PROXY_REDIS_PORT")
	service, err := netip.ParseAddrPort(strings.TrimPrefix(link, "tcp://"))
	if err != nil || c.IsSet("redis-port") {
		return
	}
	if !c.IsSet("redis-host") {
		c.RedisHost = service.Addr().String()
	}
	if c.RedisHost == service.Addr().String() || strings.HasPrefix(c.RedisHost+".", "proxy-redis.") {
		c.RedisPort = int(service.Port())
	}
}

func (c *Config) resolveRedis() error {
	if strings.Contains(c.RedisKeyPrefix, "{}") { // Redis Cluster would then spread the keys over its nodes
		return errors.New("redis-key-prefix: must not contain {}")
	}
	err := c.resolveRedisServer()
	c.RedisServer = c.RedisServer.WithKeyPrefix(c.RedisKeyPrefix)
	return err
}

func (c *Config) resolveRedisServer() (err error) {
	if c.RedisURL != "" {
		c.RedisServer, err = redislog.ParseURL(c.RedisURL)
		if err != nil {
			return fmt.Errorf("redis-url: %w", err)
		}
		return nil
	}
	addr, err := c.redisAddr()
	if err != nil && c.LB == "redis" {
		return fmt.Errorf("redis-host: %w", err)
	}
	c.RedisServer = redislog.At(addr, c.RedisPassword, c.RedisDB)
	return nil
}

// redisAddr joins -redis-host, which may have its own port, and -redis-port.
func (c *Config) redisAddr() (string, error) {
	const defaultPort = 6379
	if strings.ContainsAny(c.RedisHost, "/@,") { // not quoted, because a URL may have a password
		return "", errors.New("want one host or host:port; a URL belongs in redis-url")
	}
	host, port, err := net.SplitHostPort(c.RedisHost)
	if err != nil {
		host = c.RedisHost
		port = strconv.Itoa(c.RedisPort)
	}
	number, err := parseBetween(port, 1, math.MaxUint16)
	if err != nil {
		return "", fmt.Errorf("port %w", err)
	}
	if c.RedisPort != defaultPort && int64(c.RedisPort) != number {
		return "", fmt.Errorf("has port %d, but redis-port is %d; remove one", number, c.RedisPort)
	}
	return net.JoinHostPort(host, strconv.FormatInt(number, 10)), checkHost(host)
}
