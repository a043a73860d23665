package registration_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/inet"
	"srsx/proxy/origin/generic"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/registration"
	"srsx/proxy/origin/srs"
)

// host is a machine with SRS 5.0-r3. No test opens a connection to it.
type host struct {
	*registration.Registrar

	ports map[string]kind.Profile
	asked int
}

const hostIP = "192.0.2.5"

func oldSRS(server, service string) kind.Profile {
	return kind.Profile{Kind: srs.Kind{}, Version: kind.Version{5, 0, 213}, Server: server, Service: service, PID: "1"}
}

func newHost(t *testing.T, overrides map[string]registration.Override, ports map[string]kind.Profile) *host {
	t.Helper()
	balancer := local.New(local.Config{Peer: "p", Probe: func(context.Context, lb.Origin) error { return nil }})
	t.Cleanup(func() { _ = balancer.Close() })
	rules := registration.Rules{Overrides: overrides, Senders: inet.Networks{netip.MustParsePrefix("192.0.2.0/24")}}
	h := &host{Registrar: registration.NewRegistrar(balancer, rules, time.Minute), ports: ports}
	h.Identify = func(_ context.Context, o lb.Origin) (kind.Profile, error) {
		h.asked++
		for _, endpoint := range slices.Concat(o.Endpoints.API, o.Endpoints.HTTP) {
			if profile, ok := h.ports[strings.TrimPrefix(endpoint, hostIP+":")]; ok {
				return profile, nil
			}
		}
		return kind.Profile{}, errors.New("connection refused")
	}
	return h
}

// beat returns the origin as one line, or the refusal.
func (h *host) beat(t *testing.T, device string) string {
	t.Helper()
	o, _, err := h.Register(t.Context(), registration.Heartbeat{IP: hostIP, DeviceID: device}, registration.Caller{Addr: netip.MustParseAddr(hostIP)})
	if err != nil {
		return err.Error()
	}
	return strings.ReplaceAll(fmt.Sprint(o.ID, " ", o.Incarnation.Service, " ", o.Endpoints), hostIP+":", "")
}

func TestAHeartbeatWithoutPortsIsCompleted(t *testing.T) {
	a := oldSRS("vid-a", "run1")
	locked := kind.Profile{Kind: srs.Kind{}, Version: a.Version} // its API answers 401
	own := map[string]registration.Override{"d": {Ports: registration.Ports{RTMP: new(uint16(1936)), API: new(uint16(1986)), SRT: new(uint16)}}}
	for name, c := range map[string]struct {
		overrides map[string]registration.Override
		ports     map[string]kind.Profile
		want      string
	}{
		"standard":       {nil, map[string]kind.Profile{"1985": a, "8080": a}, "vid-a run1 {[1935] [8080] [1985] [udp://10080] [udp://8000] []}"},
		"configured":     {own, map[string]kind.Profile{"1986": a, "8080": a}, "vid-a run1 {[1936] [8080] [1986] [] [udp://8000] []}"},
		"a web server":   {nil, map[string]kind.Profile{"1985": a, "8080": {Kind: generic.Kind{}}}, "{[1935] [] [1985]"},
		"another SRS":    {nil, map[string]kind.Profile{"1985": a, "8080": oldSRS("vid-b", "x")}, "{[1935] [] [1985]"},
		"API with a key": {nil, map[string]kind.Profile{"1985": locked, "8080": a}, "vid-a run1 {[1935] [8080] [1985]"},
		"no API":         {nil, map[string]kind.Profile{"8080": a}, "{[1935] [8080] [] [udp://10080] [] []}"},
		"nothing":        {nil, nil, "no SRS answers"},
	} {
		if got := newHost(t, c.overrides, c.ports).beat(t, "d"); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
}

func TestAnOriginWithoutPortsKeepsItsIdentity(t *testing.T) {
	h := newHost(t, nil, map[string]kind.Profile{"1985": oldSRS("vid-a", "run1"), "8080": oldSRS("vid-a", "run1")})
	first := h.beat(t, "d")
	if got := h.beat(t, "second on the host"); !strings.Contains(got, "another SRS") {
		t.Errorf("a second device: %s; want a refusal", got)
	}
	h.ports = map[string]kind.Profile{"8080": oldSRS("vid-a", "")}
	if got := h.beat(t, "d"); got != first {
		t.Errorf("after a failed question: %s; want %s", got, first)
	}
	h.ports = map[string]kind.Profile{"1985": oldSRS("vid-a", "run2"), "8080": oldSRS("vid-a", "run2")}
	if got := h.beat(t, "d"); !strings.HasPrefix(got, "vid-a run2") {
		t.Errorf("after a restart: %s; want the new run", got)
	}
}

func TestOnlyAnAllowedAddressIsAsked(t *testing.T) {
	h := newHost(t, nil, map[string]kind.Profile{"1985": oldSRS("vid-a", "run1")})
	const stranger = "198.51.100.7"
	for caller, ip := range map[string]string{"192.0.2.6": hostIP, stranger: stranger} {
		_, _, err := h.Register(t.Context(), registration.Heartbeat{IP: ip}, registration.Caller{Addr: netip.MustParseAddr(caller)})
		if err == nil || h.asked > 0 {
			t.Errorf("a heartbeat from %s for %s: %v after %d questions; want a refusal and none", caller, ip, err, h.asked)
		}
	}
}
