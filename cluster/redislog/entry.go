package redislog

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// position is a stream entry id. The log's time orders entries. The nonce distinguishes a lost
// entry from a new one with the same timestamp. Zero precedes all entries.
type position struct {
	at    uint64 // microseconds since 1970
	nonce uint64
}

func (p position) String() string { return fmt.Sprintf("%d-%d", p.at, p.nonce) }

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.at, other.at), cmp.Compare(p.nonce, other.nonce))
}

func (p position) time() time.Time { return time.UnixMicro(int64(p.at)) }

func parsePosition(text string) (p position, err error) {
	at, nonce, _ := strings.Cut(text, "-")
	p.at, err = strconv.ParseUint(at, 10, 63)
	if err == nil {
		p.nonce, err = strconv.ParseUint(nonce, 10, 64)
	}
	if err != nil {
		return position{}, fmt.Errorf("%w: %q is not an entry id", errForeign, text)
	}
	return p, nil
}

type entry struct {
	position position
	batch    string // encoded commands
}

//go:embed append.lua
var appendScript string

// appendReply is the result of append.lua.
type appendReply struct {
	newest  position
	known   bool // the log contains the caller's last entry
	entries []entry
}

// append runs append.lua; b may be empty. Within one exchange, Redis appends b at most once.
func (l *Log) append(ctx context.Context, last position, nonce uint64, b []byte) (a appendReply, err error) {
	reply, err := redis.NewScript(appendScript).Run(ctx, clientOf(l), []string{l.keys.log, l.keys.base, l.keys.receipt},
		last.String(), nonce, b, keyTTL.Milliseconds(), l.keys.news, maxEntries, l.exchanges.Load(), l.Now().UnixMicro()).Slice()
	if err != nil {
		return a, l.explain(err)
	}
	a.newest, err = parsePosition(text(reply, 0))
	if err != nil {
		return a, l.explain(err)
	}

	micros, _ := reply[1].(int64)
	l.clock.hear(time.UnixMicro(micros))

	a.known = len(reply) == 3
	if !a.known {
		return a, nil
	}
	list, _ := reply[2].([]any)
	for _, one := range list {
		parts, _ := one.([]any)
		e := entry{}
		e.position, err = parsePosition(text(parts, 0))
		if err != nil {
			return a, l.explain(err)
		}
		if len(parts) == 2 {
			if fields, _ := parts[1].([]any); text(fields, 0) == "b" {
				e.batch = text(fields, 1)
			}
		}
		a.entries = append(a.entries, e)
	}
	return a, nil
}

// text returns list[i] as a string, or "".
func text(list []any, i int) string {
	if i >= len(list) {
		return ""
	}
	s, _ := list[i].(string)
	return s
}
