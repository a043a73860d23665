package main

import (
	"os"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func TestFlagErrorsNameFlagAndAllowedValues(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]struct {
		code  int
		texts []string
	}{
		"agent -no-such-flag":                 {command.ExitUsage, []string{"-no-such-flag", "srsx agent -h"}},
		"agent --no-such-flag=1":              {command.ExitUsage, []string{"-no-such-flag"}},
		"agent stray":                         {command.ExitUsage, []string{`stray argument "stray"`, "needs -config"}},
		"agent -c srsx.yaml":                  {command.ExitUsage, []string{"use -config"}},
		"restart":                             {command.ExitUsage, []string{"systemctl"}},
		"origin add a":                        {command.ExitUsage, []string{"SRS registers itself"}},
		"agent -rtmp":                         {command.ExitUsage, []string{"-rtmp needs a value"}},
		"agent -dev=maybe -check":             {command.ExitUsage, []string{"-dev", "maybe"}},
		"agent -check -rtmp x":                {command.ExitFailed, []string{"-rtmp", `"x"`, "ip:port"}},
		"agent -check -rtmp 70000":            {command.ExitFailed, []string{"-rtmp", `"70000"`}},
		"agent -check -http host.example:80":  {command.ExitFailed, []string{"-http", "host.example"}},
		"agent -check -lb nothing":            {command.ExitFailed, []string{"-lb", "memory"}},
		"agent -check -role edge":             {command.ExitFailed, []string{"role edge", "upstream"}},
		"agent -check -role origin":           {command.ExitFailed, []string{"-role", `"origin"`, "proxy, edge, both"}},
		"agent -check -upstream http://a":     {command.ExitFailed, []string{"-upstream", "http://a"}},
		"agent -check -upstream a?web=80":     {command.ExitFailed, []string{"-upstream", "web=80", "=PORT"}},
		"agent -check -upstream a -join b":    {command.ExitFailed, []string{"upstream", "cluster"}},
		"agent -check -edge-cache much":       {command.ExitFailed, []string{"-edge-cache", `"much"`, "256MB"}},
		"agent -check -edge-cache-dir /no/x":  {command.ExitFailed, []string{"edge-cache-dir", "/no/x", "folder"}},
		"agent -check -join a,:":              {command.ExitFailed, []string{"-join"}},
		"agent -check -retry-join a:x":        {command.ExitFailed, []string{"-retry-join", "a:x"}},
		"agent -check -bootstrap-expect 30":   {command.ExitFailed, []string{"-bootstrap-expect", `"30"`, "0 to 7"}},
		"agent -check -encrypt c2VjcmV0":      {command.ExitFailed, []string{"-encrypt", "16, 24 or 32"}},
		"agent -check -raft-multiplier 0":     {command.ExitFailed, []string{"-raft-multiplier", "1 to 10"}},
		"agent -check -redis-url http://a":    {command.ExitFailed, []string{"redis-url", "redis://"}},
		"agent -check -redis-port 0":          {command.ExitFailed, []string{"-redis-port", "1 to 65535"}},
		"agent -check -lb redis -join a":      {command.ExitFailed, []string{"lb redis", "join", "exclude each other"}},
		"agent -check -tls-ca x":              {command.ExitFailed, []string{"tls-ca", "together"}},
		"agent -check -lb raft -gossip off":   {command.ExitFailed, []string{"-gossip"}},
		"agent -check -origin-ttl soon":       {command.ExitFailed, []string{"-origin-ttl", `"soon"`, "30s"}},
		"agent -check -origin-ttl 0":          {command.ExitFailed, []string{"-origin-ttl", "above zero"}},
		"agent -check -place-timeout -1s":     {command.ExitFailed, []string{"-place-timeout", `"-1s"`}},
		"agent -check -origin-allow 10/8":     {command.ExitFailed, []string{"-origin-allow", `"10/8"`, "address/bits"}},
		"agent -check -trusted nowhere":       {command.ExitFailed, []string{"-trusted", `"nowhere"`}},
		"agent -check -node a/b":              {command.ExitFailed, []string{"-node", `"a/b"`}},
		"agent -check -log-level loud":        {command.ExitFailed, []string{"-log-level", "debug, info, warn, error"}},
		"agent -check -static /no/such/dir":   {command.ExitFailed, []string{"static", "/no/such/dir"}},
		"agent -check -config /no/such/file":  {command.ExitFailed, []string{"/no/such/file"}},
		"agent -check -token @/no/such/file":  {command.ExitFailed, []string{"-token", "/no/such/file"}},
		"agent -check -register-token a/b":    {command.ExitFailed, []string{"-register-token", "slash"}},
		"agent -rtmp off -data-dir /dev/null": {command.ExitFailed, []string{"-data-dir"}},
	} {
		code, out, errs := agenttest.Run(strings.Fields(line)...)
		agenttest.RequireOneLine(t, line, code, want.code, errs, want.texts...)
		if out != "" {
			t.Errorf("%s prints %q on stdout", line, out)
		}
	}
	code, out, errs := agenttest.Run("agent", "-check")
	if code != command.ExitOK || out != "configuration is valid\n" || errs != "" {
		t.Errorf("agent -check = %d, %q, %q", code, out, errs)
	}
}

func TestEnvironmentErrorsNameTheVariable(t *testing.T) {
	for name, value := range map[string]string{
		"PROXY_RTMP_SERVER": "x", "PROXY_GRACE_QUIT_TIMEOUT": "x", "PROXY_LOAD_BALANCER_TYPE": "x",
		"PROXY_DEFAULT_BACKEND_ENABLED": "x", "GO_PPROF": "x", "PROXY_NON_VOTER": "x",
	} {
		code, _, errs := agenttest.RunEnv(map[string]string{name: value}, "agent", "-check")
		agenttest.RequireOneLine(t, name, code, command.ExitFailed, errs, name)
	}
	code, _, errs := agenttest.RunEnv(map[string]string{"PROXY_GRACE_QUIT_TIMEOUT": "40s"}, "agent", "-check")
	agenttest.RequireOneLine(t, "grace above force", code, command.ExitFailed, errs, "PROXY_GRACE_QUIT_TIMEOUT", "PROXY_FORCE_QUIT_TIMEOUT")
	code, _, errs = agenttest.RunEnv(map[string]string{
		"PROXY_DEFAULT_BACKEND_ENABLED": "on", "PROXY_DEFAULT_BACKEND_RTMP": "x",
	}, "agent", "-check")
	agenttest.RequireOneLine(t, "backend without a port", code, command.ExitFailed, errs, "PROXY_DEFAULT_BACKEND_", "rtmp", "no port")
	t.Chdir(t.TempDir())
	for text, want := range map[string]string{"PROXY_RTMP_SERVER=x\n": ".env:1: PROXY_RTMP_SERVER", "nonsense\n": ".env:1"} {
		if err := os.WriteFile(".env", []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		code, _, errs := agenttest.Run("agent", "-check")
		agenttest.RequireOneLine(t, text, code, command.ExitFailed, errs, want)
	}
}

func TestFileErrorsNameLineAndKey(t *testing.T) {
	t.Parallel()
	for text, want := range map[string][]string{
		"rtmp: 1\nnonsense: 1\n":                  {":2:", `unknown key "nonsense"`, "rtmp", "vhosts"},
		"check: true\n":                           {`unknown key "check"`},
		"rtmp: x\n":                               {"rtmp", `"x"`},
		"rtmp: {a: 1}\n":                          {":1:", "rtmp", "want a value"},
		"rtmp: 1\nrtmp: 2\n":                      {"rtmp"},
		"- a\n":                                   {"key: value"},
		"a: [\n":                                  {"line"},
		"vhosts: {a: 5}\n":                        {"vhosts"},
		"vhosts: [\"a/b\"]\n":                     {"vhosts", "a/b"},
		"origins:\n  - {id: a, port: 1}\n":        {"origins", "port", "allowed", "rtmp", "max_streams"},
		"origins:\n  - {rtmp: [\"h:1\"]}\n":       {"origins[0]", "id is missing"},
		"origins:\n  - {id: a}\n  - {id: a}\n":    {"origins[1]", `"a"`, "twice"},
		"origins:\n  - {id: a, rtmp: [1935]}\n":   {`origin "a"`, "rtmp", "no host"},
		"origins:\n  - {id: a, http: [\"h:1\"]}":  {`origin "a"`, "rtmp is missing"},
		"origins:\n  - {id: a, weight: 20000}\n":  {`origin "a"`, "weight"},
		"origins:\n  - {id: a, weight: -1}\n":     {":2: origins[0]: weight"},
		"origins:\n  - {id: a, address: \"h:1\"}": {`origin "a"`, "address"},
		"rules:\n  - {match: live, pool: x}\n":    {"rules[0]", "vhost/app/name"},
		"rules:\n  - {match: \"*/*/*\"}\n":        {"rules[0]"},
		"limits: {session: 1}\n":                  {"limits", "session", "allowed", "sessions_per_client"},
		"limits: {sessions: many}\n":              {"limits"},
	} {
		code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, text))
		agenttest.RequireOneLine(t, text, code, command.ExitFailed, errs, want...)
	}
}

func TestTokenErrors(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string]string{
		"{role: read, token: hidden}":                        "tokens[0]: name is missing",
		"{name: a, role: admin, token: hidden}":              `tokens[0]: role "admin" is none of read, write, register`,
		"{name: a, role: read}":                              "tokens[0]: token is missing",
		"{name: a, role: read, token: '@nowhere'}":           "tokens[0]: token: read secret: open nowhere",
		"{name: a, role: register, token: hidden/x}":         "tokens[0]: token contains a slash",
		"{name: a, role: read, token: hidden, from: [here]}": `tokens[0]: from: network "here"`,
	} {
		code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, "tokens: ["+entry+"]\n"))
		if code != command.ExitFailed || !strings.Contains(errs, want) || strings.Contains(errs, "hidden") {
			t.Errorf("%s: %d %s; want %q", entry, code, errs, want)
		}
	}
}
