package redislog

import (
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// No field or method of [Server], [Log] or [Node] names a type of go-redis. Otherwise the compiler builds thousands
// of that library's methods again for each package that can reach one of the three. A test in test/arch checks it.

func newClient(s Server) redis.UniversalClient {
	o := redis.UniversalOptions{
		Addrs: s.addrs, DB: s.db, Username: s.login.user, Password: s.login.password, TLSConfig: s.tls.Clone(),
		MasterName: s.master, SentinelUsername: s.sentinelLogin.user, SentinelPassword: s.sentinelLogin.password,

		DialTimeout: dialTimeout, ReadTimeout: callTimeout, WriteTimeout: callTimeout, ContextTimeoutEnabled: true,

		MaxRetries:       -1, // only the caller knows what is safe to retry; for Redis Cluster see append.lua
		PipelinePoolSize: -1, // no second pool: hosted services limit connections, and pipelines are rare here

		// Some hosted services lack the command CLIENT, which these features would send.
		DisableIdentity:          true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	if o.TLSConfig != nil {
		o.TLSConfig.ServerName = "" // verify each server by its own name
	}

	if !s.isCluster {
		return redis.NewUniversalClient(&o)
	}

	cluster := o.Cluster()
	cluster.ClusterStateReloadInterval = slotsMaxAge

	return redis.NewClusterClient(cluster)
}

func clientOf(l *Log) redis.UniversalClient {
	client, _ := l.client.Load().(redis.UniversalClient)

	return client
}

// reconnect replaces all connections. Calls in flight fail.
func (l *Log) reconnect() {
	next := newClient(l.config.Server)
	next.AddHook(denialHook{&l.denials})

	old, hadClient := l.client.Swap(next).(redis.UniversalClient)
	if hadClient {
		_ = old.Close()
	}
}
