//go:build full && linux && long

package e2e

import (
	"testing"

	"srsx/test/kit/peertest"
)

func TestTerminatedEncoderIsEndedAtAnOlderPeer(t *testing.T) {
	t.Parallel()
	heavy(t)

	endTerminatedEncoders(t, peertest.BuildCommit(t, "f294de40"))
}
