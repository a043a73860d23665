package throttle

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func TestKeyIsAllowedOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := New(time.Minute)
		for i, step := range []struct {
			wait time.Duration
			key  string
			want bool
		}{{0, "a", true}, {0, "a", false}, {0, "b", true}, {59 * time.Second, "a", false}, {time.Second, "a", true}} {
			time.Sleep(step.wait)
			if got := limit.Allow(step.key); got != step.want {
				t.Errorf("step %d: Allow(%s) = %t; want %t", i, step.key, got, step.want)
			}
		}
	})
}

func TestKeysAreBounded(t *testing.T) {
	limit := New(time.Hour)
	allowed := 0
	for i := range 1000 {
		if limit.Allow(strconv.Itoa(i)) {
			allowed++
		}
	}
	if allowed != maxKeys || len(limit.allowed) != maxKeys {
		t.Errorf("%d keys allowed, %d stored; want %d", allowed, len(limit.allowed), maxKeys)
	}
}
