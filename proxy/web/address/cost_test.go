package address_test

import (
	"testing"

	"srsx/lb"
	"srsx/proxy/web/address"
)

// Each new stream key needs two lists. Allocations stand for the work, because a busy machine does not change them.
func TestAddressesAreCheap(t *testing.T) {
	const maxAllocations = 40

	request := address.Request{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Query: "key=k"}
	if got := testing.AllocsPerRun(100, func() { address.Of(request) }); got > maxAllocations {
		t.Errorf("%v allocations; want at most %d", got, maxAllocations)
	}
}
