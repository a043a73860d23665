//go:build full

package agent_test

import "testing"

// SRT and WebRTC give up on a machine that stalls, so this test runs alone.
func TestFirstKeyPutsOutTheViewersByUDP(t *testing.T) {
	for _, role := range []string{"proxy", "edge", "member"} {
		t.Run(role, func(t *testing.T) { lockDuringAShow(t, startStageByUDP(t), role) })
	}
}
