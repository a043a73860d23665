//go:build linux && long

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"srsx/test/peertest"
	"srsx/test/realorigin"
)

func TestBackupEncoderByTheDocsAtRealOrigins(t *testing.T) {
	t.Parallel()

	programs, missing := realorigin.Find(t)
	t.Log("missing origins:", missing)
	for _, p := range programs {
		if p.Kind == realorigin.Nginx { // it serves only the apps that its configuration lists
			continue
		}

		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			desk := newSite(t, 1).desks[0]
			origin, entry := startStockOrigin(t, desk, p)

			followBackupRecipe(t, desk, "origins: ["+entry+"]\n")
			select {
			case <-origin.Done():
				t.Error("the origin has died")
			default:
			}
		})
	}
}

// startStockOrigin runs SRS with the shipped srs.conf, or MediaMTX with its defaults. entry is what the
// manual tells its users to list under origins.
func startStockOrigin(t *testing.T, desk peertest.Terminal, p realorigin.Program) (origin *peertest.Process, entry string) {
	t.Helper()

	config := "paths: {all_others: {}}\n"
	args := []string{"origin.conf"}
	entry = "{id: origin-1, address: 127.0.0.1, rtmp: ['1935'], http: ['8888']}"
	if p.Kind == realorigin.SRS {
		config = "pid srs.pid;\n" + p.ShippedConfig(t)
		args = []string{"-c", "origin.conf"}
		entry = "{id: origin-1, address: 127.0.0.1, ports: {rtmp: 1935, http: 8080, api: 1985}}"
	}

	if err := os.WriteFile(filepath.Join(desk.Dir, "origin.conf"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return peertest.Run(t, peertest.Command{Path: p.Path, Args: args, Dir: desk.Dir, Host: desk.Host}), entry
}
