package access_test

import (
	"strconv"
	"testing"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/gate/streamkey"
)

// Allocations stand for the work, because a busy machine does not change them.
func TestEffectOfAFirstKeyIsCheapAmongManyLocks(t *testing.T) {
	const locks, maxAllocations = 1000, 45

	balancer := local.New(local.Config{Peer: "p"})
	issuer := streamkey.NewIssuer(balancer.Store())
	guard := access.New(access.Config{}, access.Peers{StreamKeys: issuer.Keys})
	before := guard.View(hook.Config{}, nil)

	var stream lb.Stream
	for i := range locks {
		stream = play("live/user" + strconv.Itoa(i)).Stream
		if _, _, _, err := issuer.Create(t.Context(), streamkey.Key{Stream: stream}); err != nil {
			t.Fatal(err)
		}
	}
	after := guard.View(hook.Config{}, nil)
	_ = balancer.Close() // its goroutines would count

	if got := testing.AllocsPerRun(100, func() { access.Compare(before, after, nil, stream) }); got > maxAllocations {
		t.Errorf("%v allocations; want at most %d", got, maxAllocations)
	}
}
