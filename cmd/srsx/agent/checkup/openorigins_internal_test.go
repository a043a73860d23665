package checkup

import (
	"net/netip"
	"slices"
	"testing"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/uplink"
	"srsx/test/kit/srttest"
)

func TestEachPortThatTakesClientsIsProbed(t *testing.T) {
	ports := portsOf(lb.Endpoints{
		RTMP: []string{uplink.WithTLS("a:1935")}, API: []string{"a:8889", "a:9997"}, SRT: []string{"udp://a:8890"}, RTC: []string{"udp://a:8189"},
	})
	ports = append(ports, sidePortsAt(ports[0].addr, []kind.SidePort{
		{Name: "RTSP", Addresses: []string{"127.0.0.1:8554"}},
		{Name: "playback", Addresses: []string{":9996", "10.0.0.5:9995"}},
	})...)

	want := []originPort{
		{"rtmp", "a:1935", "tcp"},
		{"api", "a:8889", "tcp"},
		{"api", "a:9997", "tcp"},
		{"srt", "a:8890", "udp"},
		{"playback", "a:9996", "tcp"},
		{"playback", "10.0.0.5:9995", "tcp"},
	}
	if !slices.Equal(ports, want) {
		t.Errorf("ports = %v; want %v", ports, want)
	}
}

func TestProbeFindsThePortThatAnswers(t *testing.T) {
	open := srttest.StartOrigin(t, srttest.OriginConfig{}).Addr()
	closed := netip.MustParseAddrPort("127.0.0.1:1")

	if _, answers := firstToAnswerStranger(t.Context(), "tcp", []netip.AddrPort{closed}); answers {
		t.Error("a closed port answers")
	}

	if got, _ := firstToAnswerStranger(t.Context(), "udp", []netip.AddrPort{closed, netip.MustParseAddrPort(open)}); got.String() != open {
		t.Errorf("SRT answers at %s; want %s", got, open)
	}
}
