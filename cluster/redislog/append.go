package redislog

import (
	"context"
	_ "embed"

	"github.com/redis/go-redis/v9"
)

//go:embed append.lua
var appendScript string

// appendReply is the result of append.lua.
type appendReply struct {
	newest  position
	known   bool // the log contains the caller's last entry
	entries []entry
}

// append runs append.lua; b may be empty.
func (l *Log) append(ctx context.Context, last position, nonce uint64, b []byte) (a appendReply, err error) {
	reply, err := redis.NewScript(appendScript).Run(ctx, l.client(), []string{l.keys.log, l.keys.base},
		last.String(), nonce, b, keyTTL.Milliseconds(), l.keys.news, maxEntries).Slice()
	if err != nil {
		return a, l.explain(err)
	}
	if a.newest, err = parsePosition(text(reply, 0)); err != nil {
		return a, l.explain(err)
	}
	if a.known = len(reply) == 2; !a.known {
		return a, nil
	}
	list, _ := reply[1].([]any)
	for _, one := range list {
		parts, _ := one.([]any)
		e := entry{}
		if e.position, err = parsePosition(text(parts, 0)); err != nil {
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
