package proxy

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"

	"golang.org/x/time/rate"

	"srsx/lb"
)

// RefusalLog logs clients that came to no session, a line for each as long as
// they are few: who asks for nonsense a thousand times a second must not fill
// the disk. It is safe for concurrent use.
type RefusalLog struct {
	log      *slog.Logger
	kind     string
	limiter  *rate.Limiter
	unlogged atomic.Int64 // since the last line
}

// OpenError is why a client came to no session. The id is what hooks were told, and the
// log of a session would have.
type OpenError struct {
	ID     uint64
	Stream lb.Stream
	Err    error
}

func (e *OpenError) Error() string { return fmt.Sprintf("open %s: %v", e.Stream, e.Err) }

func (e *OpenError) Unwrap() error { return e.Err }

// NewRefusalLog returns one for a kind of clients: http, srt, ...
func NewRefusalLog(log *slog.Logger, kind string) *RefusalLog {
	const perSecond, burst = 10, 100
	return &RefusalLog{log: log, kind: kind, limiter: rate.NewLimiter(perSecond, burst)}
}

// Log logs one refusal, or counts it for the next line.
func (r *RefusalLog) Log(client netip.AddrPort, err error) {
	if !r.limiter.Allow() {
		r.unlogged.Add(1)
		return
	}
	log := r.log
	if refused, ok := errors.AsType[*OpenError](err); ok {
		log = log.With("id", refused.ID)
	}
	log.Info("client refused", "kind", r.kind, "client", client, "err", err, "unlogged", r.unlogged.Swap(0))
}
