package main

import (
	"reflect"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/proxy/admin"
	"srsx/test/kit/agenttest"
)

const (
	authEnabled = "PROXY_HTTP_API_AUTH_ENABLED"
	authType    = "PROXY_HTTP_API_AUTH_TYPE"
	authToken   = "PROXY_HTTP_API_AUTH_TOKEN"
)

// authEnv returns the environment with those values that are not empty.
func authEnv(values [3]string) map[string]string {
	env := make(map[string]string)
	for i, name := range []string{authEnabled, authType, authToken} {
		if values[i] != "" {
			env[name] = values[i]
		}
	}
	return env
}

func TestSRSAuthVariablesAreReadInAnyForm(t *testing.T) {
	t.Chdir(t.TempDir())
	const secret = "s3/cr+3t#="
	want := []admin.Token{{Name: authToken, Role: admin.Register, Secret: secret}}
	save(t, "token", secret+"\r\n")
	for _, values := range [][3]string{
		{"on", "bearer", secret}, {"ON", "Bearer", secret + "\n"}, {"true\r", "BEARER\r", secret + "\r"}, {"1", " bearer ", "@token"},
	} {
		if c := load(t, "", authEnv(values)); !reflect.DeepEqual(c.Access().Tokens, want) || len(c.Warnings) > 0 {
			t.Errorf("%q: tokens %v, warnings %q", values, c.Access().Tokens, c.Warnings)
		}
	}
	plain := authEnabled + "=on\n" + authType + "=bearer\n" + authToken + "=" + secret
	quoted := "export " + authEnabled + "=\"on\"\r\n" + authType + " = 'bearer' # only this\r\n" + authToken + "=\"" + secret + "\"\r\n"
	for _, file := range []string{plain, quoted, asWindows(plain)} {
		save(t, ".env", file)
		if c := load(t, "", nil); !reflect.DeepEqual(c.Access().Tokens, want) || len(c.Warnings) > 0 {
			t.Errorf("%q: tokens %v, warnings %q", file, c.Access().Tokens, c.Warnings)
		}
	}
}

func TestIncompleteSRSAuthVariablesAreRefused(t *testing.T) {
	t.Parallel()
	const secret = "s3cr3t"
	for values, want := range map[[3]string][]string{
		{"on", "", ""}:                       {authType + ":", "bearer"},
		{"on", "", secret}:                   {authType + ":", "bearer"},
		{"on", "basic", secret}:              {authType + ":", "bearer"},
		{"on", "Bearer " + secret, ""}:       {authType + ":", "bearer"},
		{"on", "bearer", ""}:                 {authToken + ":", "set it"},
		{"on", "bearer", " \n"}:              {authToken + ":", "space"},
		{"on", "bearer", "Bearer " + secret}: {authToken + ":", "space"},
		{"on", "bearer", "@" + secret}:       {authToken + ":", "@FILE"},
		{"onn", "bearer", secret}:            {authEnabled + ":", "on, off"},
		{`"on"`, "bearer", secret}:           {authEnabled + ":", "on, off"},
	} {
		code, out, errs := agenttest.RunEnv(authEnv(values), "agent", "-check")
		agenttest.RequireOneLine(t, strings.Join(values[:], ","), code, command.ExitFailed, errs, want...)
		if strings.Contains(out+errs, secret) {
			t.Errorf("%q: the token is printed: %s", values, out+errs)
		}
	}
}

func TestSRSAuthVariablesWithoutEffectWarn(t *testing.T) {
	t.Parallel()
	for values, warns := range map[[3]string]bool{
		{"", "bearer", "s3cr3t"}: true, {"", "", "s3cr3t"}: true, {"off", "bearer", "s3cr3t"}: true, {"", "bearer", ""}: true,
		{"off", "bearer", ""}: false, {"off", "", ""}: false,
	} {
		c := load(t, "", authEnv(values))
		warnings := strings.Join(c.Warnings, "\n")
		if strings.Contains(warnings, authEnabled+"=on") != warns || strings.Contains(warnings, "s3cr3t") || !c.Access().RegistrationIsOpen() {
			t.Errorf("%q: warnings %q; want a warning: %t, and registration open", values, warnings, warns)
		}
	}
}
