package gossip

import (
	"context"
	"log"
	"log/slog"
	"strings"

	"golang.org/x/time/rate"
)

// Any host can make memberlist log, so its output is rate limited.
const (
	logRate  = 2 // lines per second
	logBurst = 20
)

func memberlistLogger(to *slog.Logger) *log.Logger {
	return log.New(&logWriter{to: to, limit: rate.NewLimiter(logRate, logBurst)}, "", 0)
}

// logWriter forwards memberlist's lines to slog. [log.Logger] serializes the calls.
type logWriter struct {
	to      *slog.Logger
	limit   *rate.Limiter
	dropped int
}

func (w *logWriter) Write(line []byte) (int, error) {
	ctx := context.Background()
	level, text := splitLevel(strings.TrimSuffix(string(line), "\n"))
	switch {
	case !w.to.Enabled(ctx, level):
	case !w.limit.Allow():
		w.dropped++
	case w.dropped > 0:
		w.to.Log(ctx, level, "memberlist", "text", text, "lines_dropped", w.dropped)
		w.dropped = 0
	default:
		w.to.Log(ctx, level, "memberlist", "text", text)
	}
	return len(line), nil
}

// splitLevel maps memberlist's errors to warnings: they are faults of the network or other hosts.
func splitLevel(line string) (slog.Level, string) {
	tag, text, _ := strings.Cut(line, "] ")
	text = strings.TrimPrefix(text, "memberlist: ")
	switch tag {
	case "[DEBUG", "[INFO":
		return slog.LevelDebug, text
	case "[WARN", "[ERR", "[ERROR":
		return slog.LevelWarn, text
	default:
		return slog.LevelWarn, line
	}
}
