package main

import (
	"context"
	"os"
	"strings"
	"testing"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/proxytest"
)

// asCommand is set where this test binary stands in for srsx itself.
const asCommand = "SRSX_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
		return
	}
	proxytest.VerifyMain(m)
}

func runLine(ctx context.Context, env map[string]string, args ...string) (code int, stdout, stderr string) {
	var out, errs strings.Builder
	p := command.Process{Args: append([]string{"srsx"}, args...), Env: agenttest.Env(env), Stdout: &out, Stderr: &errs}
	code = agenttest.RunCommands(ctx, p, commands(p)) //nolint:contextcheck // cli.Context carries ctx
	return code, out.String(), errs.String()
}
