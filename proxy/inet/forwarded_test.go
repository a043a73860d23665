package inet_test

import (
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"srsx/proxy/inet"
)

// requireChain checks what a request from a trusted proxy at 10.0.0.1 becomes. want is the
// client and the proxies behind it.
func requireChain(t rapid.TB, want string, lines ...string) {
	t.Helper()
	trusted := inet.Networks{netip.MustParsePrefix("10.0.0.0/8")}
	r := &http.Request{RemoteAddr: "10.0.0.1:4000", Header: http.Header{}}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Add(name, value)
	}
	client, _, _ := strings.Cut(want, ",")
	if got := trusted.ClientOf(r).Addr().String(); got != client {
		t.Errorf("%q: client is %s; want %s", lines, got, client)
	}
	out := r.Header.Clone()
	trusted.SetForwarded(out, r)
	first, _, _ := strings.Cut(out.Get("Forwarded"), ",")
	if strings.Join(out["X-Forwarded-For"], "|") != want || out.Get("X-Real-Ip") != client || (first != "" && !strings.Contains(first, client)) {
		t.Errorf("%q: the origin gets %q; want %s", lines, out, want)
	}
}

func TestForwardedHeadersAreReadFromTheRight(t *testing.T) {
	const xff = "X-Forwarded-For: "
	requireChain(t, "192.0.2.1, 10.0.0.2, 10.0.0.1", xff+"203.0.113.5, 192.0.2.1, 10.0.0.2")
	requireChain(t, "192.0.2.1, 10.0.0.2, 10.0.0.1", xff+"203.0.113.5", xff+"192.0.2.1:80", xff+"::ffff:10.0.0.2")
	requireChain(t, "192.0.2.1, 10.0.0.1, 10.0.0.1", xff+"192.0.2.1, 10.0.0.1")
	requireChain(t, "10.0.0.1, 10.0.0.1", xff+"203.0.113.5", xff+"10.0.0.1")
	requireChain(t, "10.0.0.3, 10.0.0.2, 10.0.0.1", xff+"10.0.0.3, 10.0.0.2")
	requireChain(t, "0.0.0.0, 10.0.0.1", xff+"203.0.113.5, unknown", "X-Real-IP: 203.0.113.5")
	requireChain(t, "2001:db8::1, 10.0.0.2, 10.0.0.1", `Forwarded: for=203.0.113.5, proto=https;For="[2001:db8::1]:_x", for=10.0.0.2`)
	requireChain(t, "0.0.0.0, 10.0.0.2, 10.0.0.1", xff+"unknown, 10.0.0.2")
	requireChain(t, "0.0.0.0, 10.0.0.1", "Forwarded: for=203.0.113.5, for=_hidden")
	requireChain(t, "192.0.2.1, 10.0.0.1", "X-Real-IP: 203.0.113.5", "X-Real-IP: 192.0.2.1")
}

func TestClientCannotChooseItsAddress(t *testing.T) {
	pieces := rapid.SampledFrom([]string{"203.0.113.5", "10.0.0.1", "for=", ",", ";", `"`, " ", "[", "::1"})
	rapid.Check(t, func(t *rapid.T) {
		const want = "192.0.2.1, 10.0.0.1"
		forged := strings.Join(rapid.SliceOf(pieces).Draw(t, "forged"), "")
		requireChain(t, want, "X-Forwarded-For: "+forged+", 192.0.2.1", "Forwarded: "+forged, "X-Real-IP: "+forged)
		requireChain(t, want, "X-Forwarded-For: "+forged, "X-Forwarded-For: 192.0.2.1")
		requireChain(t, want, "Forwarded: "+forged+", for=192.0.2.1", "X-Real-IP: "+forged)
	})
}
