package redislog

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// position is a stream entry id. Redis's timestamp orders entries. The nonce distinguishes a lost
// entry from a new one with the same timestamp. Zero precedes all entries.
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
		return position{}, fmt.Errorf("%w: %q is not an entry id", errForeign, text)
	}
	return p, nil
}
