package main

import (
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

func TestUnknownVariableStopsAPeerUnlessItIsHarmless(t *testing.T) {
	t.Chdir(t.TempDir())

	for _, test := range []struct {
		variables string
		code      int
		want      string // in the error or the warnings; empty: there are none
	}{
		{"PROXY_HOOKS_ON_CONNECT=http://a/hush", command.ExitFailed, "PROXY_HOOKS_ON_CONNECT"},
		{"PROXY_TOKNE=hush", command.ExitFailed, `PROXY_TOKNE (did you mean "PROXY_TOKEN"?) may be a guard`},
		{"proxy_token=hush", command.ExitFailed, `did you mean "PROXY_TOKEN"`},
		{"PROXY_ANONYMOUS=off PROXY_GEOFENCE=hush", command.ExitFailed, "PROXY_GEOFENCE may be a guard"},
		{"PROXY_PASSWORD=hush", command.ExitFailed, "PROXY_PASSWORD"},
		{"PROXY_HOOKS_ON_PLAY=a/hush", command.ExitFailed, "PROXY_HOOKS_ON_PLAY: want URLs"},
		{"PROXY_EDGE=on PROXY_EDGE_VHOST=tv.example", command.ExitFailed, "PROXY_EDGE_VHOST puts all clients"},
		{"PROXY_EDGE=on PROXY_EDGE_PROTOCOL=flvs", command.ExitFailed, "tls: true"},

		{"PROXY_EDGE=on PROXY_EDGE_PROTOCOL=flv PROXY_EDGE_VHOST=", command.ExitOK, "PROXY_EDGE_PROTOCOL of SRS's proxy has no effect"},
		{"PROXY_EDGE=off PROXY_EDGE_VHOST=tv.example", command.ExitOK, "PROXY_EDGE_VHOST of SRS's proxy has no effect"},
		{"PROXY_RTC_SESSION_TTL=120s", command.ExitOK, "PROXY_RTC_SESSION_TTL of SRS's proxy has no effect"},
		{"PROXY_READ_TIMEOUT=5s", command.ExitOK, "unknown variable PROXY_READ_TIMEOUT"},
		{"PROXY_HOST=gate PROXY_PORT=3128 PROXY_PASSWORD=hush", command.ExitOK, "unknown variable PROXY_PASSWORD"},
		{"PROXY_SECRET= OTHER=1", command.ExitOK, ""},
		{"PROXY_SERVICE_HOST=10.0.0.1 PROXY_SERVICE_PORT_RTMP=1935 PROXY_PORT=tcp://10.0.0.1:80 PROXY_AUTH_PORT_80_TCP_ADDR=10.0.0.2", command.ExitOK, ""},
	} {
		env := make(map[string]string)
		for variable := range strings.FieldsSeq(test.variables) {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}

		for _, isInFile := range []bool{false, true} {
			save(t, ".env", "")
			if isInFile {
				save(t, ".env", strings.ReplaceAll(test.variables, " ", "\n"))
				env = nil
			}

			code, _, errs := agenttest.RunEnv(env, "agent", "-check")
			isAsWanted := strings.Contains(errs, test.want) && (test.want != "" || errs == "")
			if code != test.code || !isAsWanted || strings.Contains(errs, "hush") {
				t.Errorf("%s, in .env %t = %d, %s; want %d and %q, without a value", test.variables, isInFile, code, errs, test.code, test.want)
			}
		}
	}
}

func TestEmptyVariableOverridesThatOfAnotherProgram(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, ".env", "PROXY_SECRET=other")

	if code, _, errs := agenttest.RunEnv(map[string]string{"PROXY_SECRET": ""}, "agent", "-check"); code != command.ExitOK {
		t.Errorf("-check = %d, %s", code, errs)
	}
}
