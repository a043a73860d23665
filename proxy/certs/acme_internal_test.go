package certs

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/acme/autocert"
)

// slowCache answers only after shutdown has begun.
type slowCache struct {
	ended    context.Context //nolint:containedctx // what it waits for
	asked    chan struct{}
	answered atomic.Bool
}

func (s *slowCache) Get(context.Context, string) ([]byte, error) {
	close(s.asked)
	<-s.ended.Done()
	s.answered.Store(true)
	return nil, context.Canceled
}

func (*slowCache) Put(context.Context, string, []byte) error { return nil }

func (*slowCache) Delete(context.Context, string) error { return nil }

// A certificate that arrives during shutdown must be stored for the next process.
func TestACMERunWaitsForCallsInFlight(t *testing.T) {
	const name = "media.example.com"
	ctx, end := context.WithCancel(t.Context())
	folder := &slowCache{ended: ctx, asked: make(chan struct{})}
	a := NewACME(ACMEConfig{Names: []string{name}, Directory: "unused:", Log: slog.New(slog.DiscardHandler)})
	a.manager.Cache = autocert.Cache(folder)
	go func() {
		<-folder.asked
		end()
	}()
	if err := a.Run(ctx); err != nil {
		t.Error(err)
	}
	if !folder.answered.Load() {
		t.Error("Run returned before the folder was written")
	}
}
