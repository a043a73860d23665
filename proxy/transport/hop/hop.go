// Package hop detects loops: a relayed request carries a mark that lists the peers it has passed.
package hop

import (
	"fmt"
	"slices"
	"strings"

	"srsx/proxy"
)

// Where a request carries its mark.
const (
	Header   = "X-Srsx-Hop" // of an HTTP request
	Property = "srsxHop"    // of an RTMP connect's command object

	maxHops    = 8
	maxHopMark = 1024 // bytes: 8 host names
)

// Check returns [proxy.ErrLoop] if mark, a comma-separated list of peer names, contains self or is
// too long. A request straight from a client has an empty mark.
func Check(mark, self string) error {
	if len(mark) > maxHopMark {
		return fmt.Errorf("%w: mark of %d bytes", proxy.ErrLoop, len(mark))
	}
	hops := splitHops(mark)
	if len(hops) > maxHops {
		return fmt.Errorf("%w: more than %d peers passed", proxy.ErrLoop, maxHops)
	}
	if slices.Contains(hops, self) {
		return fmt.Errorf("%w: back at %s", proxy.ErrLoop, self)
	}
	return nil
}

// Append returns the mark to send upstream.
func Append(mark, self string) string {
	return strings.Join(append(splitHops(mark), self), ",")
}

func splitHops(mark string) []string {
	if mark == "" {
		return nil
	}

	mark, _ = CutPass(mark)
	hops := strings.Split(mark, ",")
	for i := range hops {
		hops[i] = strings.TrimSpace(hops[i])
	}
	return slices.DeleteFunc(hops, func(hop string) bool { return hop == "" })
}
