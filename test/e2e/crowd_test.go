//go:build full

package e2e

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
)

func TestCrowdOfEncodersBehindOneAddressPublishes(t *testing.T) {
	t.Parallel()
	heavy(t)
	for name, trusted := range map[string]string{"a load balancer": "127.0.0.1", "a studio behind NAT": "192.0.2.1"} {
		t.Run(name, func(t *testing.T) {
			peer := peertest.Start(t, peertest.Options{Flags: []string{"-trusted", trusted, "-log-level", "warn"}})
			origintest.Start(t, origintest.Config{Register: peer.Register()})
			peer.AwaitOrigins(t, 1)
			errs := make([]error, 1500)
			var crowd sync.WaitGroup
			for i := range errs {
				crowd.Go(func() { errs[i] = publishOnce(t, live(peer.RTMP), fmt.Sprint("cam", i)) })
			}
			crowd.Wait()
			errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
			if len(errs) > 0 {
				t.Errorf("%d encoders were refused, the first with %v", len(errs), errs[0])
			}
		})
	}
}
