package main

import (
	"strings"
	"testing"
)

func TestSessionTTLOfSRSProxyCausesAWarning(t *testing.T) {
	t.Chdir(t.TempDir())

	const name = "PROXY_RTC_SESSION_TTL"
	inProcess := load(t, "", map[string]string{name: "120s"}).Warnings

	save(t, ".env", name+"=120s")
	inFile := load(t, "", nil).Warnings

	for start, warnings := range map[string][]string{name: inProcess, ".env:1: " + name: inFile} {
		want := start + " of SRS's proxy has no effect"
		if len(warnings) != 1 || !strings.HasPrefix(warnings[0], want) {
			t.Errorf("warnings = %q; want one that begins with %q", warnings, want)
		}
	}
}
