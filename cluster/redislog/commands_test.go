//go:build full

package redislog_test

import (
	"strings"
	"testing"

	"srsx/cluster/redislog"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestDocumentedCommandsAreEnough(t *testing.T) {
	t.Parallel()
	for name, program := range map[string]func(testing.TB) string{"Redis": redistest.Binary, "Valkey": redistest.Valkey} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := redistest.StartProgram(t, program(t))
			admitUser(t, s)
			server, err := redislog.ParseURL("redis://srsx:PASSWORD@" + s.Addr + "/1")
			if err != nil {
				t.Fatal(err)
			}

			a := join(t, server, "a")
			requireFleet(t, a, join(t, server, "b"))
			a.restoreOwn(t)
			join(t, server, "c").awaitReady(t) // from the base
			requireNothingRefused(t, s)

			err = s.Do(t.Context(), "ACL", "SETUSER", "srsx", "-publish").Err()
			if err != nil {
				t.Fatal(err)
			}
			waittest.Eventually(t, "the refusal has a next step", func() bool {
				a.greet(t, "b")
				return a.Denial() != nil && strings.Contains(redislog.Remedy(a.Denial()), "permissions")
			})
		})
	}
}
