package follow_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/follow"
)

// restless is a session that always finds a next origin.
type restless struct{ proxy.Session }

func (restless) Watch(func())                                    {}
func (restless) Origin() lb.Origin                               { return lb.Origin{} }
func (restless) Recover(context.Context, lb.Origin, error) error { return nil }

func TestFirstRequestOutlastsMoreMovesThanFailures(t *testing.T) {
	for moved, want := range map[bool]int{false: 3, true: 10} {
		tries := 0
		_, err := follow.OpenFirst(t.Context(), restless{}, func(_ context.Context, cancel context.CancelCauseFunc) error {
			tries++
			if moved {
				cancel(proxy.ErrOriginLost)
			}
			return io.ErrUnexpectedEOF
		})
		if err == nil || tries != want {
			t.Errorf("moved %t: %v after %d tries; want an error after %d", moved, err, tries, want)
		}
	}
}

// judging is a session whose recovery has a fixed result.
type judging struct {
	restless

	verdict error
}

func (s judging) Recover(context.Context, lb.Origin, error) error { return s.verdict }

func TestEarlyCloseIsARefusalOnlyAtAHealthyOrigin(t *testing.T) {
	for _, verdict := range []error{nil, follow.ErrClosedEarly, proxy.ErrOriginLost} {
		answers := []error{follow.ErrClosedEarly, nil}
		tries := 0

		_, err := follow.OpenFirst(t.Context(), judging{verdict: verdict}, func(context.Context, context.CancelCauseFunc) error {
			tries++
			return answers[tries-1]
		})
		if !errors.Is(err, verdict) {
			t.Errorf("got %v; want %v", err, verdict)
		}
	}
}
