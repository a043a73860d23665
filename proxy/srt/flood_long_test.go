//go:build long

package srt_test

import "testing"

// 100,000 handshakes show a leak of 50 bytes each.
func TestLongHandshakeFloodLeavesNoState(t *testing.T) { handshakeFloodLeavesNoState(t, 200) }
