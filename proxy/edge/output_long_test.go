//go:build long

package edge_test

import "testing"

// So many viewers show a leak of 2 KB each.
func TestThousandsOfClosedViewersDoNotLeak(t *testing.T) { closedViewersDoNotLeak(t, 2000) }
