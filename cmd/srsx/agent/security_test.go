package agent_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"srsx/cluster/transport/keyring"
	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// The peer follows the hardening list in docs/reference/security.md.
func TestAHardenedPeerIsClosed(t *testing.T) {
	t.Parallel()
	ca := tlstest.NewCA(t)
	cert := filepath.Join(t.TempDir(), "cert.pem")
	ca.Issue(t, cert, "127.0.0.1")
	secret := func(text string) string { return "@" + agenttest.WriteFile(t, text) }
	p := agenttest.Start(t, agenttest.Options{
		Config: "hooks: {on_publish: [\"http://127.0.0.1:1\"], fail: closed}\n",
		Flags: []string{
			"-cert", cert, "-tls-only", "api", "-token", secret("t"), "-register-token", secret("r"),
			"-system-api", "0.0.0.0:0", "-system-allow", "203.0.113.0/24", "-origin-allow", "10.0.0.0/24",
		},
	})
	if warnings := p.Logged("INSECURE"); len(warnings) > 0 || strings.Contains(p.MustRun(t, "members"), "true") {
		t.Errorf("a hardened peer warns: %v", warnings)
	}
	for _, c := range []struct {
		from, method, path string
		want               int
	}{
		{agenttest.RemoteIP, "GET", "/api/v1/origins", 401},
		{agenttest.RemoteIP, "POST", agenttest.RegisterPath, 401},
		{agenttest.RemoteIP, "POST", agenttest.RegisterPath + "/r", 403}, // the origin's address is not allowed
		{"198.51.100.1", "GET", "/metrics", 403},
	} {
		body := ""
		if c.method == "POST" {
			body = agenttest.Heartbeat("v", "1", "192.0.2.1", "1935")
		}
		if status, answer := p.From(c.from).Call(t, c.method, c.path, body); status != c.want {
			t.Errorf("%s: %s %s = %d %s; want %d", c.from, c.method, c.path, status, answer, c.want)
		}
	}
	if _, err := p.TryPublish(t, "cam"); agenttest.RefusalCode(err) != "NetStream.Publish.Rejected" {
		t.Errorf("publish with an unreachable hook: %v", err)
	}
}

func TestHeadersOfTheSystemAPIAreBounded(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for size, want := range map[int]string{32 << 10: "HTTP/1.1 200 ", 80 << 10: "HTTP/1.1 431 "} {
		conn, err := net.Dial("tcp", p.System)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "GET /livez HTTP/1.1\r\nHost: %s\r\nX-Long: %s\r\n\r\n", p.System, strings.Repeat("x", size))
		if err != nil {
			t.Fatal(err)
		}
		if answer, err := bufio.NewReader(conn).ReadString('\n'); !strings.HasPrefix(answer, want) {
			t.Errorf("a header of %d bytes = %q, %v; want %s", size, answer, err, want)
		}
	}
}

// Backups are stored in places that must not have the key.
func TestBackupOmitsTheClusterKey(t *testing.T) {
	t.Parallel()
	key := keyring.Generate().Encode()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-bootstrap-expect", "1", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0", "-encrypt", key}})
	file := filepath.Join(t.TempDir(), "backup")
	waittest.Eventually(t, "a backup", func() bool {
		code, _, _ := p.Run("snapshot", "save", file)
		return code == command.ExitOK
	})
	backup, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := base64.StdEncoding.DecodeString(key)
	if err != nil || len(backup) == 0 {
		t.Fatalf("key %v, backup of %d bytes", err, len(backup))
	}
	if bytes.Contains(backup, secret) || bytes.Contains(backup, []byte(key)) {
		t.Error("the key is in the backup")
	}
}

func TestSecretsAreNeverPrinted(t *testing.T) {
	const secret = "s3cr3t"
	t.Chdir(t.TempDir())
	var printed strings.Builder
	keep := func(_ int, out, errs string) { printed.WriteString(out + errs) }
	for _, name := range []string{"token", "register-token", "redis-password", "redis-url", "encrypt"} {
		keep(agenttest.Run("agent", "-check", "-"+name, secret))
		keep(agenttest.Run("agent", "-check", "-"+name, secret+" with a space"))
		keep(agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, name+": "+secret+"\nnonsense: 1\n")))
		keep(agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, name+": ["+secret+"\n")))
		keep(agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, name+": {a: "+secret+"}\n")))
		keep(agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, "rtmp: x\n"+name+": "+secret+"\n")))
	}
	if err := os.WriteFile(".env", []byte("PROXY_TOKEN "+secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	keep(agenttest.Run("agent", "-check"))
	if err := os.Remove(".env"); err != nil {
		t.Fatal(err)
	}
	file := agenttest.WriteFile(t, secret+"file")
	p := agenttest.Start(t, agenttest.Options{
		Flags:  []string{"-token", "@" + file, "-log-level", "debug"},
		Env:    map[string]string{"PROXY_REGISTER_TOKEN": secret + "env", "PROXY_REDIS_PASSWORD": secret},
		Config: "redis-password: " + secret + "\n",
	})
	p.Local().Call(t, "POST", "/api/v1/srs/register/"+secret, "{}")
	p.Local().Call(t, "POST", "/api/v1/srs/register/"+secret+"env", "{}")
	p.Local().With("Authorization", "Bearer "+secret+"file").Call(t, "DELETE", "/api/v1/origins/x", "")
	keep(p.Run("members", "-token", secret+"wrong"))
	p.WriteConfig(t, "redis-password: "+secret+"2\nnonsense: "+secret+"\n")
	p.Signals <- syscall.SIGHUP
	waittest.Eventually(t, "the error of the reload", func() bool { return len(p.Logged("configuration not reloaded")) == 1 })
	if err := os.WriteFile(file, []byte(secret+"new"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.WriteConfig(t, "redis-password: "+secret+"2\n")
	p.Signals <- syscall.SIGHUP
	waittest.Eventually(t, "the reload", func() bool { return len(p.Logged("configuration reloaded")) == 1 })
	if status, _ := p.Local().With("Authorization", "Bearer "+secret+"new").Call(t, "GET", "/api/v1/origins", ""); status != http.StatusOK {
		t.Errorf("the token in its changed file = %d; want it good after a reload", status)
	}
	printed.WriteString(p.Log.String() + p.Stdout.String())
	if at := strings.Index(printed.String(), secret); at >= 0 {
		t.Errorf("a secret is printed: ...%s", printed.String()[max(0, at-200):min(at+50, printed.Len())])
	}
}
