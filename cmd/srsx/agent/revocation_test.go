package agent_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func TestUnconfirmedRevocationFails(t *testing.T) {
	t.Parallel()

	dir := t.TempDir()
	p, _ := startMember(t, "forgetful", "", "-bootstrap-expect", "1", "-data-dir", dir)

	key := createKey(t, p, "live/cam")
	runWithNotes(t, p, "edge", "add", "paris")
	runWithNotes(t, p, "config", "apply", agenttest.WriteFile(t, "access: {play: [{keys: [3f9c1d7e5b2a8046, c84a02e6f1d7b953]}]}"))

	obstacle := filepath.Join(dir, "shared-state") // the member can save nothing from now on
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(obstacle, 0o700); err != nil {
		t.Fatal(err)
	}

	fewerKeys := agenttest.WriteFile(t, "access: {play: [{keys: [3f9c1d7e5b2a8046]}]}")
	for _, test := range []struct {
		args string
		code int
		want string
	}{
		{"key revoke " + key.ID, command.ExitFailed, "may not be in force at forgetful"},
		{"key revoke -strict -format json " + key.ID, command.ExitFailed, `"warnings":["not confirmed by forgetful`},
		{"key revoke -strict=false " + key.ID, command.ExitOK, "not confirmed by forgetful"},
		{"edge remove paris", command.ExitFailed, "may not be in force at forgetful"},
		{"config apply " + fewerKeys, command.ExitFailed, "may not be in force at forgetful"},
		{"key create live/new -play", command.ExitOK, "not confirmed by forgetful: the stream is still open there"},
		{"key create live/newer -strict", command.ExitFailed, "sxk_"},
	} {
		code, out, errs := p.Run(strings.Fields(test.args)...)
		if code != test.code || !strings.Contains(out+errs, test.want) {
			t.Errorf("%s = %d, %s%s; want %d and %q", test.args, code, out, errs, test.code, test.want)
		}
	}

	for path, want := range map[string]int{
		"keys/" + key.ID:                   http.StatusServiceUnavailable,
		"keys/" + key.ID + "?strict=false": http.StatusOK,
		"edges/paris":                      http.StatusServiceUnavailable,
	} {
		status, answer := p.Local().Call(t, http.MethodDelete, "/api/v1/"+path, "")
		if status != want || !strings.Contains(answer, "forgetful") {
			t.Errorf("DELETE %s = %d, %s; want %d and the member's name", path, status, answer, want)
		}
	}

	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	runWithNotes(t, p, "key", "revoke", key.ID)
	runWithNotes(t, p, "edge", "remove", "paris")
}
