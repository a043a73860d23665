package node

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"time"

	"github.com/hashicorp/go-hclog"

	"srsx/cluster/internal/throttle"
)

// raftSink forwards raft's log to slog. Only unexpected errors are warnings, each once a minute.
type raftSink struct {
	handler  slog.Handler
	warnings *throttle.Throttle
}

// retryMessage matches the errors that raft logs for each attempt while a peer or the disk has
// failed. Package peer logs those events once.
var retryMessage = regexp.MustCompile(`^(peer has newer term|failed to (heartbeat|append|commit logs|make requestVote|` +
	`decode incoming|flush response|(send|install) snapshot))`)

// NewRaftLogger returns a logger for raft and its parts that writes to log.
func NewRaftLogger(log *slog.Logger) hclog.Logger {
	l := hclog.NewInterceptLogger(&hclog.LoggerOptions{Name: "raft", Output: io.Discard, Level: hclog.Off})
	l.RegisterSink(raftSink{log.Handler(), throttle.New(time.Minute)})
	return l
}

func (s raftSink) Accept(name string, level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Error && !retryMessage.MatchString(msg) && s.warnings.Allow(msg) {
		to = slog.LevelWarn
	}
	ctx := context.Background()
	if !s.handler.Enabled(ctx, to) {
		return
	}
	r := slog.NewRecord(time.Now(), to, name+": "+msg, 0)
	for i, arg := range args {
		if f, ok := arg.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	r.Add(args...)
	_ = s.handler.Handle(ctx, r) // nowhere to report a failure
}
