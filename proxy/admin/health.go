package admin

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"srsx/lb"
)

func (s *Server) livez(r *http.Request) (object, error) {
	s.noteJoin(r)
	return nil, nil
}

func (s *Server) readyz(*http.Request) (object, error) {
	if s.draining.Load() > 0 {
		return nil, refuse(http.StatusServiceUnavailable, "peer is draining")
	}
	s.previousCheck.Store(s.lastCheck.Swap(time.Now().UnixNano()))
	if s.config.Joined != nil {
		if err := s.config.Joined(); err != nil {
			return nil, notReady(err)
		}
	}
	lasted, err := s.undecidedFor()
	grace := s.config.ReadyGrace
	if err == nil || (!errors.Is(err, lb.ErrClosed) && (grace == 0 || lasted < grace)) {
		return object{"ready": true}, nil // an election is not an outage
	}
	return nil, notReady(err)
}

// notReady is the answer for a cause, with its remedy if it has one.
func notReady(cause error) error {
	text := cause.Error()
	var known interface{ Remedy() string }
	if errors.As(cause, &known) {
		text += "; " + known.Remedy()
	}
	return refuse(http.StatusServiceUnavailable, text)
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

// IsHealthChecked reports whether a load balancer seems to poll /readyz: twice in the last two minutes.
func (s *Server) IsHealthChecked() bool {
	const often = time.Minute
	return time.Since(time.Unix(0, s.previousCheck.Load())) < 2*often
}

// Drain makes /readyz fail until undo is called.
func (s *Server) Drain() (undo func()) {
	s.draining.Add(1)
	return func() { s.draining.Add(-1) }
}
