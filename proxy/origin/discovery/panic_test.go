package discovery_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/panics"
	"srsx/test/kit/proxytest"
)

func TestPanicFailsOnePoll(t *testing.T) {
	run(t, func(f *fleet) {
		recorded := proxytest.ExpectPanics(f.t)
		var once sync.Once
		finder := discovery.New(discovery.Config{Balancer: f, Transport: f, Profile: profileOfSRS, Credentials: func(o lb.Origin) string {
			if o.ID == "a" {
				once.Do(func() { panic("test") })
			}
			return "user:pass:word"
		}})
		ctx, cancel := context.WithCancel(f.t.Context())
		defer cancel()
		go finder.Run(ctx)
		time.Sleep(time.Second)
		if got := finder.Statuses(); !errors.Is(got["a"].Err, panics.ErrPanic) || got["b"].Err != nil {
			f.t.Errorf("statuses = %v; want ErrPanic for a only", got)
		}
		time.Sleep(promise)
		if err := finder.Statuses()["a"].Err; err != nil {
			f.t.Errorf("the next poll: %v", err)
		}
		recorded.RequireOne(f.t, "panic_test.go")
	})
}
