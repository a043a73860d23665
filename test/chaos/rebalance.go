//go:build linux

package chaos

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	"srsx/fsm"
)

// Rebalance shifts the weight between the two media origins, and rebalances after each change. It does not
// mark the media as harmed, so no client may be cut or lose a frame.
func Rebalance() Nemesis {
	return Nemesis{Name: "rebalances", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		f.rebalanced.Store(true)
		before := f.peer(0).Placements(tb)
		stop := inBackground(tb, func(ctx context.Context) {
			for i := 0; ctx.Err() == nil; i++ {
				// The requests may fail while there is no leader.
				at := f.peer(i % fleetSize)
				_, _, _ = at.Try(ctx, http.MethodPut, "/api/v1/origins/media1/weight", map[string]int{"weight": []int{400, 25}[i%2]})
				_, _, _ = at.Try(ctx, http.MethodPost, "/api/v1/rebalance", struct{}{})
				select {
				case <-ctx.Done():
				case <-time.After(3 * time.Second):
				}
			}
		})
		f.expect(waitTimeout, "a rebalance moves a stream", func() bool {
			now := f.peer(0).Placements(tb)
			for i := range encoders {
				name := fmt.Sprintf("%s/cam%d", mediaApp, i)
				if now[name].Origin != before[name].Origin {
					return true
				}
			}
			return false
		})
		return stop
	}}
}

// mayMove reports whether a stream may change its origin within an epoch.
func (f *Fleet) mayMove(s fsm.Stream) bool { return s.App == mediaApp && f.rebalanced.Load() }
