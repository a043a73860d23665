package redislog

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/cluster/release"
	"srsx/fsm"
)

// Server holds the address and credentials of a Redis.
type Server struct {
	addrs     []string
	db        int
	login     login
	tls       *tls.Config // nil: none
	isCluster bool
	keyPrefix string // with its colon

	master        string // if set, addrs are those of Sentinels
	sentinelLogin login
}

type login struct{ user, password string }

// WithKeyPrefix puts a prefix and a colon before all keys and channels, as the proxy of SRS does. An
// empty prefix changes nothing.
func (s Server) WithKeyPrefix(prefix string) Server {
	if prefix != "" {
		s.keyPrefix = prefix + ":"
	}
	return s
}

// IsOnlyAt reports whether Redis is a single server, at a host that is written in this way.
func (s Server) IsOnlyAt(host string) bool {
	return len(s.addrs) == 1 && s.master == "" && !s.isCluster && strings.HasPrefix(s.addrs[0], net.JoinHostPort(host, ""))
}

// String hides the password from logs and errors.
func (s Server) String() string {
	if s.addrs == nil {
		return "none"
	}
	return strings.Join(s.addrs, ",")
}

// Locate names the place of a fleet's log, without secrets.
func (s Server) Locate(fleet string) string {
	hosts := strings.Join(slices.Sorted(slices.Values(s.addrs)), ",")
	if s.master != "" {
		hosts += "/" + s.master
	}

	return fmt.Sprintf("redis %s/%d %ssrsx:{%s}", hosts, s.db, s.keyPrefix, fleet)
}

// At is a single Redis at host:port.
func At(addr, password string, db int) Server {
	return Server{addrs: []string{addr}, db: db, login: login{password: password}}
}

var errURL = errors.New("is not redis://[user:password@]host[:port][/db]; write special characters in a password as %XX")

// ParseURL accepts these forms:
//
//	redis://user:password@host:6379/0
//	rediss://...                                          over TLS
//	redis://host:26379?master=NAME&addr=host2:26379&...   Sentinels that know NAME
//	redis://host:6379?cluster=true&addr=host2:6379&...    Redis Cluster
//
// Sentinels may need sentinel_user and sentinel_password. Errors
// never quote the URL: an unescaped password can end up in any part of it.
func ParseURL(text string) (Server, error) {
	u, err := url.Parse(text)
	if err != nil || u.Fragment != "" {
		return Server{}, errURL
	}
	query := u.Query()
	take := func(name string) []string {
		values := query[name]
		delete(query, name)
		return values
	}
	one := func(name string) string { return strings.Join(take(name), "") }
	more := take("addr")
	master := one("master")
	cluster := one("cluster")
	sentinelLogin := login{user: one("sentinel_user"), password: one("sentinel_password")}
	for name := range query {
		if name != "skip_verify" {
			return Server{}, errors.New("has an unknown option; allowed: addr, cluster, master, sentinel_user, sentinel_password, skip_verify")
		}
	}
	u.RawQuery = query.Encode()
	o, err := redis.ParseURL(u.String())
	if err != nil {
		return Server{}, errURL
	}
	hasMasterOrDB := master != "" || o.DB != 0
	switch {
	case cluster != "" && cluster != "true":
		return Server{}, errors.New("cluster is not true")
	case cluster != "" && hasMasterOrDB:
		return Server{}, errors.New("a Redis Cluster has neither a master's name nor databases")
	case len(more) > 0 && master == "" && cluster == "":
		return Server{}, errors.New("several addresses need master=NAME or cluster=true")
	}
	return Server{
		addrs: append([]string{o.Addr}, more...), db: o.DB, login: login{user: o.Username, password: o.Password}, tls: o.TLSConfig,
		isCluster: cluster != "", master: master, sentinelLogin: sentinelLogin,
	}, nil
}

// checkAccess fails on permanent errors, such as a wrong password.
func (l *Log) checkAccess(ctx context.Context) error {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, err := l.append(dialing, position{}, 0, nil)
	var reply redis.Error
	refused := errors.As(err, &reply) && !isTemporary(reply)
	switch {
	case err == nil:
		err = l.checkFleet(ctx)
		if errors.Is(err, release.ErrTooOld) {
			return fmt.Errorf("redis at %s: %w", l.config.Server, err)
		}
		return nil // after another error, the first exchange checks again
	case refused || errors.Is(err, errForeign):
		return fmt.Errorf("redis at %s refuses: %w", l.config.Server, err)
	default:
		l.config.Log.WarnContext(ctx, "Redis is out of reach: new streams wait for it", "server", l.config.Server.String(), "err", err)
		return nil
	}
}

func isTemporary(err error) bool {
	return redis.IsLoadingError(err) || redis.IsReadOnlyError(err) || redis.IsClusterDownError(err) ||
		redis.IsTryAgainError(err) || redis.IsMasterDownError(err) || redis.IsMaxClientsError(err) || redis.IsOOMError(err)
}

// explain adds the remedy to errors about unreadable data in our keys.
func (l *Log) explain(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, fsm.ErrVersion) {
		return fmt.Errorf("%s: %w: upgrade this peer", l.keys.log, err)
	}
	if errors.Is(err, errForeign) || errors.Is(err, fsm.ErrCorrupt) ||
		redis.HasErrorPrefix(err, "WRONGTYPE") {
		return fmt.Errorf("%w: delete the keys %s and %s, and the peers will restore them: %w",
			errForeign, l.keys.log, l.keys.base, err)
	}
	return err
}

// ErrUnreachable means that Redis is unreachable or failing. A proposal's outcome is unknown.
var ErrUnreachable = errors.New("redis is out of reach")

// contact tracks whether Redis is reachable.
type contact struct {
	reason atomic.Pointer[error]
	last   atomic.Pointer[time.Time]
}

func (c *contact) err() error {
	if reason := c.reason.Load(); reason != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, *reason)
	}
	return nil
}

// lost records a failure and reports whether that is a change.
func (c *contact) lost(reason error) bool { return c.reason.Swap(&reason) == nil }

// made records a success and reports whether that is a change.
func (c *contact) made() bool {
	c.last.Store(new(time.Now()))
	return c.reason.Swap(nil) != nil
}
