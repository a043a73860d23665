package redislog

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// position is the id of an entry of the log: when Redis took it, which orders
// entries, and a random number, by which an entry is told from another one that
// a Redis that lost the first one took at the same moment. Zero stands before
// all entries.
type position struct {
	at    uint64 // microseconds since 1970
	nonce uint64
}

func (p position) String() string { return fmt.Sprintf("%d-%d", p.at, p.nonce) }

func (p position) compare(other position) int {
	return cmp.Or(cmp.Compare(p.at, other.at), cmp.Compare(p.nonce, other.nonce))
}

func (p position) time() time.Time { return time.UnixMicro(int64(p.at)) } //nolint:gosec // read by parsePosition

func parsePosition(text string) (p position, err error) {
	at, nonce, _ := strings.Cut(text, "-")
	if p.at, err = strconv.ParseUint(at, 10, 63); err == nil {
		p.nonce, err = strconv.ParseUint(nonce, 10, 64)
	}
	if err != nil {
		return position{}, fmt.Errorf("%w: %q is no id of an entry", errForeign, text)
	}
	return p, nil
}
