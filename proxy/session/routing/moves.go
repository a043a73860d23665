package routing

import (
	"context"
	"log/slog"
	"sync"

	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
)

// Why a session changed origins, as a metric label.
const (
	planned  = "planned"
	failover = "failover"
)

// moveLog sums up the sessions that changed origins, so that a crowd takes one line.
type moveLog struct {
	mu      sync.Mutex
	pending map[moveKey]moveCount // guarded by mu
}

type moveKey struct{ reason, from, to string }

type moveCount struct {
	stream              lb.Stream // the last one
	publishers, players int
}

// record counts that the session has left from for its current origin.
func (s *session) record(reason string, from lb.Origin) {
	s.connector.metrics.moved.WithLabelValues(string(s.Request.Kind), s.Request.Direction(), reason).Inc()
	trace.SpanFromContext(s.ctx).AddEvent("moved: " + reason)
	l := &s.connector.moves
	key := moveKey{reason, from.Name(), s.Origin().Name()}
	l.mu.Lock()
	defer l.mu.Unlock()
	count := l.pending[key]
	count.stream = s.Request.Stream
	if s.Request.Publish {
		count.publishers++
	} else {
		count.players++
	}
	l.pending[key] = count
}

func (l *moveLog) flush(ctx context.Context, log *slog.Logger) {
	l.mu.Lock()
	pending := l.pending
	l.pending = make(map[moveKey]moveCount)
	l.mu.Unlock()
	for key, count := range pending {
		log.InfoContext(ctx, "sessions moved", "reason", key.reason, "from", key.from, "to", key.to,
			"publishers", count.publishers, "players", count.players, "last_stream", count.stream)
	}
}
