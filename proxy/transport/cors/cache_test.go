package cors_test

import (
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/transport/cors"
	"srsx/test/kit/proxytest"
)

const (
	site  = "https://page.example"
	ttl   = time.Minute
	retry = 10 * time.Second
)

func newCache() *cors.Cache[string, string] {
	return cors.NewCache[string, string](cors.Config{Size: 4, TTL: ttl, Retry: retry, Rate: 1, Burst: 2})
}

// answer returns an origin that has a policy. For "" it does not answer.
func answer(policy string) cors.Ask[string] {
	return func() (string, bool) { return policy, policy != "" }
}

func TestPolicyIsRenewedAndOutlivesASilentOrigin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := newCache()
		for i, step := range []struct {
			after        time.Duration
			origin, want string
		}{
			{0, "", ""},
			{retry - 1, "first", ""},
			{1, "first", "first"},
			{ttl - 1, "second", "first"},
			{1, "", "first"},
			{retry - 1, "second", "first"},
			{1, "second", "second"},
		} {
			time.Sleep(step.after)
			if got := cache.Get(site, answer(step.origin)); got != step.want {
				t.Errorf("step %d: got %q; want %q", i, got, step.want)
			}
		}
		time.Sleep(2 * ttl)
		if got := cache.Known(site); got != "second" {
			t.Errorf("Known = %q; want the expired policy", got)
		}
	})
}

func TestRequestsShareAQuestionAndWaitOnlyForTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := newCache()
		var questions atomic.Int32
		slow := func() (string, bool) {
			time.Sleep(time.Second)
			return "answer " + strconv.Itoa(int(questions.Add(1))), true
		}
		var requests sync.WaitGroup
		for range 10 {
			requests.Go(func() {
				if got := cache.GetAnonymous(site, slow); got != "answer 1" {
					t.Errorf("got %q; want the first answer", got)
				}
			})
		}
		requests.Wait()

		time.Sleep(ttl)
		requests.Go(func() { cache.Get(site, slow) })
		synctest.Wait()
		if got := cache.Get(site, slow); got != "answer 1" {
			t.Errorf("during the renewal: got %q; want the last answer", got)
		}
		requests.Wait()
		if n := questions.Load(); n != 2 {
			t.Errorf("%d questions; want 2", n)
		}
	})
}

func TestAnonymousFloodReachesNoOriginAndEvictsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := newCache()
		cache.Get(site, answer("kept"))
		answered := 0
		for i := range 100 {
			if cache.GetAnonymous(strconv.Itoa(i), answer("flood")) != "" {
				answered++
			}
		}
		if answered != 2 || cache.Known(site) != "kept" {
			t.Errorf("%d answers, and the first policy is %q; want 2, and that it stays", answered, cache.Known(site))
		}
		if got := cache.Get("admitted", answer("own")); got != "own" {
			t.Errorf("an admitted client got %q; want no rate limit", got)
		}
	})
}

func TestPanicInASharedPreflightCountsAsNoAnswer(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	if got := newCache().Get(site, func() (string, bool) { panic("test") }); got != "" {
		t.Errorf("got %q; want no policy", got)
	}
	recorded.RequireOne(t, "cache_test.go")
}
