package ratelimit

import (
	"errors"
	"log/slog"
	"net/netip"
	"sync/atomic"

	"golang.org/x/time/rate"

	"srsx/proxy"
)

// RefusalLog logs refused clients at a limited rate, so that a flood cannot fill the disk. It is
// safe for concurrent use.
type RefusalLog struct {
	log      *slog.Logger
	kind     string
	limiter  *rate.Limiter
	unlogged atomic.Int64 // since the last line
}

// NewRefusalLog returns a log for one kind of client, such as "http".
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
	if refused, ok := errors.AsType[*proxy.OpenError](err); ok {
		log = log.With("id", refused.ID)
	}
	log.Info("client refused", "kind", r.kind, "client", client, "err", err, "unlogged", r.unlogged.Swap(0))
}
