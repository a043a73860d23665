package agent_test

import (
	"net/http"
	"testing"

	"srsx/test/agenttest"
)

func TestCallerDoesNotInheritTheNetworkOfItsHTTPProxy(t *testing.T) {
	t.Parallel()
	const token = "4c1f9e0b7a2d48e6b3a5d8c07f61e294"
	p := agenttest.Start(t, agenttest.Options{Config: "tokens: [{name: office, role: read, token: " + token + ", from: [127.0.0.1, 10.0.0.0/8]}]"})

	for caller, want := range map[string]int{"10.1.2.3": http.StatusOK, "203.0.113.7": http.StatusUnauthorized, "unknown": http.StatusUnauthorized} {
		status, _ := p.Local().With("X-Forwarded-For", caller).With("Authorization", "Bearer "+token).Call(t, "GET", "/api/v1/origins", "")
		if status != want {
			t.Errorf("from %s: %d; want %d", caller, status, want)
		}
	}
}
