//go:build full && linux && long

package e2e

import (
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

// The files come from adopt of 0.6.0, and the peer is of this release.
func TestUpgradeKeepsTheFilesOfAdopt(t *testing.T) {
	t.Parallel()

	old := peertest.BuildCommit(t, "6ce90a8d")
	isLeftOut := func(client string) bool { // that adopt took over neither RTSP, nor CORS, nor MediaMTX's API
		return strings.Contains(client, "rtsp:") || strings.Contains(client, "ask ") || strings.Contains(client, ":29997")
	}

	forEachServer(t, func(t *testing.T, program realorigin.Program, kind serverKind, clip string) {
		t.Helper()

		kind.clients = slices.DeleteFunc(slices.Clone(kind.clients), isLeftOut)
		kind.direct = slices.DeleteFunc(slices.Clone(kind.direct), isLeftOut)

		a := newAdoption(t, program, kind, clip)
		a.adopter = old
		a.switchOver()
	})
}
