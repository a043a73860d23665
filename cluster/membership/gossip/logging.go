package gossip

import (
	"log"
	"log/slog"
	"strings"

	"srsx/cluster/internal/throttle"
)

func memberlistLogger(to *slog.Logger) *log.Logger {
	return log.New(logWriter{to, throttle.New(refusalLogInterval)}, "", 0)
}

// logWriter forwards memberlist's lines to slog. Most are for debugging: they come from health
// checks and scanners, or repeat that a peer has failed. A wrong setting is a warning, once a minute.
type logWriter struct {
	to       *slog.Logger
	warnings *throttle.Throttle
}

func (w logWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if setting := mismatch(text); setting != "" && w.warnings.Allow(setting) {
		_, from, _ := strings.Cut(text, " from=")
		w.to.Warn("peer refused", "reason", "its "+setting+" differs from this peer's", "addr", from, "next", checkSettings)
	}
	w.to.Debug("memberlist", "text", text)
	return len(line), nil
}

// mismatch returns the setting in which another peer differs according to a line, or "".
func mismatch(line string) string {
	switch {
	case !strings.HasPrefix(line, "[ERR"):
		return ""
	case strings.Contains(line, "crypt"):
		return "-encrypt"
	case strings.Contains(line, "unacceptable label") && !strings.Contains(line, `label ""`):
		return "-cluster-name"
	default:
		return ""
	}
}
