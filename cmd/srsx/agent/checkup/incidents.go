package checkup

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/proxy/admin/doctor"
	"srsx/proxy/session/outcome"
)

// incidentMemory is how long doctor shows a fault after its last log line.
const incidentMemory = 10 * time.Minute

// Incidents keeps the faults that leave no state for doctor to read. Such a fault is logged as a warning or an
// error, with the operator's next step in the attribute "next". It is safe for concurrent use.
type Incidents struct {
	mu   sync.Mutex
	last map[string]slog.Record // guarded by mu
}

// NewIncidents returns an empty list.
func NewIncidents() *Incidents {
	return &Incidents{last: make(map[string]slog.Record)}
}

func (in *Incidents) findings() (findings []doctor.Finding) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, message := range slices.Sorted(maps.Keys(in.last)) {
		line := in.last[message]
		age := time.Since(line.Time)
		if age > incidentMemory {
			continue
		}

		what := fmt.Appendf(nil, "%s ago: %s", age.Round(time.Second), message)
		for attr := range line.Attrs {
			if slices.Contains([]string{"peer", "addr", "client", "origin_name", "stream", "err", "reason", "warning"}, attr.Key) {
				what = fmt.Appendf(what, "; %s: %s", attr.Key, attr.Value)
			}
		}

		f := doctor.Warning("log", string(what), nextStepOf(line))
		f.Past = age > outcome.Memory
		findings = append(findings, f)
	}

	return findings
}

// nextStepOf returns the attribute "next" of a line, or "".
func nextStepOf(line slog.Record) string {
	for attr := range line.Attrs {
		if attr.Key == "next" {
			return attr.Value.String()
		}
	}

	return ""
}

// Handler returns the handler that feeds the incidents, whatever -log-level is.
func (in *Incidents) Handler() slog.Handler { return incidentHandler{Incidents: in} }

type incidentHandler struct {
	*Incidents

	attrs []slog.Attr
}

func (incidentHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn
}

func (h incidentHandler) WithGroup(string) slog.Handler { return h }

func (h incidentHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return incidentHandler{h.Incidents, slices.Concat(h.attrs, attrs)}
}

func (h incidentHandler) Handle(_ context.Context, line slog.Record) error {
	if nextStepOf(line) == "" {
		return nil
	}

	line = line.Clone()
	line.AddAttrs(h.attrs...)

	h.mu.Lock()
	defer h.mu.Unlock()
	h.last[line.Message] = line
	return nil
}
