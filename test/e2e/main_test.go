// Package e2e runs the real binary between real origins, encoders and players:
// lalserver and nginx-rtmp; ffmpeg, OBS and GStreamer; ffmpeg and Chromium.
// `make deps` installs them. A missing one fails, it does not skip.
// The files without the tag full have only origins and clients that are written in Go.
package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) {
	waittest.WaitTogether()
	peertest.Main(m)
}

// toolPath returns the path of a program that `make deps` installs.
func toolPath(t *testing.T, name string) string {
	t.Helper()
	own := filepath.Join(peertest.Root(t), ".tools", "bin", name)
	if _, err := os.Stat(own); err == nil {
		return own
	}
	for _, dir := range []string{"", "/usr/sbin/", "/sbin/"} {
		if path, err := exec.LookPath(dir + name); err == nil {
			return path
		}
	}
	t.Fatalf("%s is not installed: make deps", name)
	return ""
}

// artifact returns where a test leaves a file for people to look at.
func artifact(t *testing.T, name string) string {
	t.Helper()
	dir := filepath.Join(peertest.Root(t), "test", "artifacts")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

func awaitOK(t *testing.T, url string) {
	t.Helper()
	waittest.Eventually(t, url+" is there", func() bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		_ = response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}
