package admin

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"srsx/lb"
)

func (s *Server) livez(*http.Request) (map[string]any, error) { return nil, nil }

func (s *Server) readyz(*http.Request) (map[string]any, error) {
	if s.draining.Load() > 0 {
		return nil, &apiError{http.StatusServiceUnavailable, "peer is draining"}
	}
	s.previousCheck.Store(s.lastCheck.Swap(time.Now().UnixNano()))
	lasted, err := s.undecidedFor()
	grace := s.config.ReadyGrace
	if err == nil || !errors.Is(err, lb.ErrClosed) && (grace == 0 || lasted < grace) {
		return map[string]any{"ready": true}, nil // an election is not an outage
	}
	return nil, &apiError{http.StatusServiceUnavailable, err.Error()}
}

// undecidedFor returns for how long no new stream could be placed, and why. [Server.Run] calls
// it too, so that the time counts from the outage and not from the first health check.
func (s *Server) undecidedFor() (time.Duration, error) {
	err := s.config.Sessions.Decisive()
	if err == nil {
		s.undecidedSince.Store(0)
		return 0, nil
	}
	now := time.Now().UnixNano()
	s.undecidedSince.CompareAndSwap(0, now)
	return time.Duration(now - cmp.Or(s.undecidedSince.Load(), now)), err
}
