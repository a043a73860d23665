package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/lmittmann/tint"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/otlp"
	"srsx/proxy/panics"
)

// newLogger writes text to a terminal and JSON to anything else, with a copy to tail.
func newLogger(p command.Process, tail *logTail, level slog.Leveler) *slog.Logger {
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
	case fmt.Stringer:
		a.Value = slog.StringValue(value.String())
	}
	return a
}

const logTailLines = 2000

// logTail keeps the last lines of the log for the debug bundle.
type logTail struct {
	mu    sync.Mutex
	lines [][]byte // guarded by mu
}

// Write takes one whole line, as slog handlers write them.
func (l *logTail) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.lines) == logTailLines {
		l.lines = l.lines[1:]
	}
	l.lines = append(l.lines, bytes.Clone(line))
	return len(line), nil
}

func (l *logTail) text() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Join(l.lines, nil)
}

// debugFiles returns the agent's part of the debug bundle.
func (a *agent) debugFiles() map[string][]byte {
	effective, _ := json.MarshalIndent(a.configs.Effective(), "", "  ") // cannot fail
	listed, _ := json.MarshalIndent(a.jobs.List(), "", "  ")            // cannot fail

	return map[string][]byte{
		"log.txt":       a.logTail.text(),
		"settings.json": a.current().Redacted(a.config),
		"config.json":   effective,
		"jobs.json":     listed,
	}
}

func newRegistry(version string) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "srsx_build_info", Help: "1, labelled with the version.", ConstLabels: prometheus.Labels{"version": version},
	}, func() float64 { return 1 }))
	registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "srsx_panics_total", Help: "Panics that ended one session, request or datagram instead of the process.",
	}, func() float64 { return float64(panics.Count()) }))
	return registry
}

func (a *agent) flushTraces(ctx context.Context, traces *otlp.Traces) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	if err := traces.Close(ctx); err != nil {
		a.log.WarnContext(ctx, "traces not sent", "err", err)
	}
}
