//go:build full

package certs

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"
)

// Whatever the fault, each attempt is logged, clients cause none, and the old certificate stays.
func TestACMEFailuresAreLoggedAndKeepTheirDistance(t *testing.T) {
	for name, test := range map[string]struct {
		fault    fault
		reason   string
		distance time.Duration
	}{
		"down":          {down, "connection refused", 15 * time.Minute},
		"silent":        {silent, "deadline exceeded", 20 * time.Minute},
		"refusal":       {problem("/new-order", 403, "unauthorized", ""), "unauthorized", 15 * time.Minute},
		"500 at once":   {problem("/", 500, "serverInternal", ""), "serverInternal", 15 * time.Minute},
		"500 later":     {problem("/orders/", 500, "serverInternal", "1"), "serverInternal", 15 * time.Minute},
		"429, a second": {problem("/new-order", 429, "rateLimited", "1"), "rateLimited", 15 * time.Minute},
		"429, an hour":  {problem("/new-order", 429, "rateLimited", "3600"), "rateLimited", time.Hour},
		"bad nonces":    {problem("/new-order", 400, "badNonce", ""), "badNonce", 15 * time.Minute},
	} {
		for _, stage := range []string{"first order", "renewal"} {
			t.Run(name+", "+stage, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					ca, dir := setUp(t)
					if stage == "renewal" {
						newPeer(ca, dir, media).run(t).stop()
						pass(2 * time.Hour)
					}
					ca.attempts = nil
					ca.setFault(test.fault)
					p := newPeer(ca, dir, media)
					old := p.shown(media)
					oldExpiries := p.expiries()
					if (old != nil) != (stage == "renewal") {
						t.Fatalf("a certificate before the first attempt: %t", old != nil)
					}
					p.run(t)
					for range 10 {
						handshake(p.store.TLS(), rsaOnly(media))
						if !p.shown(media).Equal(old) || !maps.Equal(p.expiries(), oldExpiries) {
							t.Fatal("a failure has changed the certificate or its metric")
						}
						pass(test.distance * 15 / 100)
					}
					times := ca.attemptTimes()
					if len(times) != 2 || times[1].Sub(times[0]) < test.distance {
						t.Errorf("attempts at %v; want two, %v apart", times, test.distance)
					}
					if len(p.log.Lines(failure)) != 2 || len(p.log.Lines(test.reason)) != 2 {
						t.Errorf("want two failures with %q in the log:\n%s", test.reason, p.log)
					}

					ca.setFault(nil)
					pass(test.distance)
					if cert := p.shown(media); cert == nil || cert.Equal(old) || p.expiries()[media] != cert.NotAfter.Unix() {
						t.Error("no new certificate after the CA has recovered")
					}
				})
			})
		}
	}
}
