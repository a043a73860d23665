package agent_test

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"srsx/test/kit/agenttest"
)

const srsToken = "s3cr3t/+=" // as in base64

func srsAuthEnv() map[string]string {
	return map[string]string{"PROXY_HTTP_API_AUTH_ENABLED": "on", "PROXY_HTTP_API_AUTH_TYPE": "bearer", "PROXY_HTTP_API_AUTH_TOKEN": srsToken}
}

func TestSRSAuthVariablesGuardRegistration(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Env: srsAuthEnv(), Flags: []string{"-log-level", "debug"}})
	for path, body := range map[string]string{
		agenttest.RegisterPath: agenttest.Heartbeat("v", "1", "127.0.0.1", "1935"),
		"/api/v1/srs/hooks":    `{"action": "on_play"}`,
	} {
		for _, test := range []struct {
			suffix, authorization string
			want                  int
		}{
			{"", "", 401},
			{"", "Bearer wrong", 401},
			{"", srsToken, 401},
			{"/wrong", "", 401},
			{"", "Bearer " + srsToken, 200},
			{"/" + url.PathEscape(srsToken), "", 200},
		} {
			for _, caller := range []agenttest.Caller{p.Local(), p.From(agenttest.RemoteIP)} {
				status, answer := caller.With("Authorization", test.authorization).Call(t, "POST", path+test.suffix, body)
				if status != test.want {
					t.Errorf("%s with %q = %d %s; want %d", path+test.suffix, test.authorization, status, answer, test.want)
				}
			}
		}
	}

	client := p.Local().Client
	response, err := client.Post("http://"+p.System+agenttest.RegisterPath, "application/json", strings.NewReader("{}"))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if got := response.Header.Get("WWW-Authenticate"); got != "Bearer" {
		t.Errorf("WWW-Authenticate = %q; want Bearer, as SRS's proxy sends", got)
	}
	if strings.Contains(p.Log.String(), "s3cr3t") {
		t.Errorf("the token is in the log:\n%s", p.Log)
	}
}

func TestSRSAuthTokenIsOneMoreRegisterToken(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Env: srsAuthEnv(), Flags: []string{"-register-token", "t0"}, Config: roles})
	beat := agenttest.Heartbeat("v", "1", agenttest.RemoteIP, "1935")
	as := func(token string) agenttest.Caller {
		return p.From(agenttest.RemoteIP).With("Authorization", "Bearer "+token)
	}
	for token, want := range map[string]int{srsToken: 200, "t0": 200, "o1": 200, "r1": 401} {
		if status, answer := as(token).Call(t, "POST", agenttest.RegisterPath, beat); status != want {
			t.Errorf("registration with %s = %d %s; want %d", token, status, answer, want)
		}
	}
	for method, path := range map[string]string{"GET": "/api/v1/origins", "DELETE": "/api/v1/origins/v"} {
		if status, answer := as(srsToken).Call(t, method, path, ""); status != http.StatusUnauthorized {
			t.Errorf("%s %s with the token = %d %s; want 401", method, path, status, answer)
		}
	}
}
