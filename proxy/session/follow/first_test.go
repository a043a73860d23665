package follow_test

import (
	"context"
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
