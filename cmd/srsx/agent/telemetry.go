package agent

import (
	"context"
	"encoding/json"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/otlp"
)

// hideSecretsOf keeps the secrets of a configuration out of the log. Those of the start stay hidden, because
// a reload does not change every setting.
func (a *agent) hideSecretsOf(next *config.Config) {
	a.secrets.Set(append(a.config.Secrets(), next.Secrets()...))
}

// debugFiles returns the agent's part of the debug bundle.
func (a *agent) debugFiles() map[string][]byte {
	effective, _ := json.MarshalIndent(a.configs.Effective(), "", "  ") // cannot fail
	listed, _ := json.MarshalIndent(a.jobs.List(), "", "  ")            // cannot fail

	return map[string][]byte{
		"log.txt":       a.logTail.Text(),
		"settings.json": a.current().Redacted(a.config),
		"config.json":   effective,
		"jobs.json":     listed,
	}
}

func (a *agent) flushTraces(ctx context.Context, traces *otlp.Traces) {
	// It covers a DNS query and a TLS handshake with a distant collector, on a busy host.
	const flushTimeout = 3 * time.Second

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushTimeout)
	defer cancel()

	if err := traces.Close(ctx); err != nil {
		a.log.WarnContext(ctx, "traces not sent", "err", err)
	}
}
