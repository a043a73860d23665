package operator_test

import (
	"encoding/base64"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"srsx/cluster/transport/keyring"
	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func TestKeygenOutputIsAValidKey(t *testing.T) {
	t.Parallel()
	code, key, errs := agenttest.Run("keygen")
	raw, err := base64.StdEncoding.DecodeString(strings.TrimSpace(key))
	if code != command.ExitOK || errs != "" || err != nil || len(raw) != 32 {
		t.Fatalf("keygen = %d %q %q; want 32 bytes in base64", code, key, errs)
	}
	code, _, errs = agenttest.Run("agent", "-check", "-bootstrap-expect", "3", "-encrypt", strings.TrimSpace(key))
	if code != command.ExitOK {
		t.Errorf("agent -check -encrypt KEY = %d %s", code, errs)
	}
	if _, again, _ := agenttest.Run("keygen"); again == key {
		t.Error("keygen made the same key twice")
	}
}

func TestClusterCommandsFailWithoutACluster(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for _, line := range []string{
		"join 127.0.0.1:1", "leave", "force-leave x", "raft list-peers", "raft remove-peer x", "raft transfer-leader",
		"keyring list", "keyring use x",
	} {
		code, _, errs := p.Run(strings.Fields(line)...)
		agenttest.RequireOneLine(t, line, code, command.ExitFailed, errs, "this peer is alone")
	}
	if code, _, errs := agenttest.Run("snapshot", "inspect", filepath.Join(t.TempDir(), "none")); code != command.ExitFailed || !strings.Contains(errs, "none") {
		t.Errorf("inspect of no file = %d %s", code, errs)
	}
}

// Peers log request paths.
func TestKeyringCommandsSendNoKeyInThePath(t *testing.T) {
	t.Parallel()
	key := keyring.Generate()
	want := "/api/v1/keyring/" + string(key.Fingerprint())
	for _, verb := range []string{"use", "remove"} {
		for _, name := range []string{key.Encode(), string(key.Fingerprint())} {
			asked := ""
			peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				asked = r.URL.Path
				_, _ = io.WriteString(w, `{"code":0}`)
			}))
			code, _, errs := agenttest.Run("keyring", verb, "-addr", peer.URL, name)
			peer.Close()
			if code != command.ExitOK || asked != want {
				t.Errorf("keyring %s asks for %s, code %d %s; want %s", verb, asked, code, errs, want)
			}
		}
	}
}
