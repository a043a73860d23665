// Package telemetry makes the log and the registry of metrics of a peer.
package telemetry

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lmittmann/tint"

	"srsx/cmd/srsx/command"
)

// NewLogger writes text to a terminal and JSON to anything else, with a copy to tail.
func NewLogger(p command.Process, tail *LogTail, level slog.Leveler) *slog.Logger {
	both := io.MultiWriter(p.Stderr, tail)
	if command.IsTerminal(p.Stderr) && !p.JSON {
		return slog.New(tint.NewTextHandler(both, &tint.Options{Level: level, TimeFormat: time.TimeOnly}))
	}

	return slog.New(slog.NewJSONHandler(both, &slog.HandlerOptions{Level: level, ReplaceAttr: stringifyAttr}))
}

// stringifyAttr makes the JSON handler use String methods, as the text handler does.
func stringifyAttr(_ []string, a slog.Attr) slog.Attr {
	switch value := a.Value.Any().(type) {
	case error, slog.Level, time.Time: // the handler formats these
		return a
	case fmt.Stringer:
		a.Value = slog.StringValue(value.String())
	}

	return a
}

const logTailLines = 2000

// LogTail keeps the last lines of the log for the debug bundle.
type LogTail struct {
	mu    sync.Mutex
	lines [][]byte // guarded by mu
}

// Write takes one whole line, as slog handlers write them.
func (l *LogTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == logTailLines {
		l.lines = l.lines[1:]
	}

	l.lines = append(l.lines, bytes.Clone(line))
	return len(line), nil
}

// Text returns the lines, the oldest first.
func (l *LogTail) Text() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Join(l.lines, nil)
}
