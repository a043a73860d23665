package webrtc

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"
)

func TestClientIsOfferedTheAddressThatItUsed(t *testing.T) {
	const own, visitor = "172.17.0.2", "198.51.100.7"
	names := map[string]string{"live.example": "203.0.113.5", "internal.example": "10.1.2.3"}
	for _, c := range []struct{ host, client, bound, want string }{
		{"192.168.7.5:1985", "172.17.0.1", "", "192.168.7.5 " + own},
		{"[2001:db8::5]", visitor, "", "2001:db8::5 " + own},
		{"live.example:443", visitor, "", "203.0.113.5 " + own},
		{"internal.example", "10.0.0.9", "", "10.1.2.3 " + own},
		{"internal.example", visitor, "", own},
		{"unknown.example", visitor, "", own},
		{"0.0.0.0", visitor, "", own},
		{"127.0.0.1:1985", "172.17.0.1", "", own + " 127.0.0.1"},
		{own, visitor, "", own},
		{"", visitor, "", own},
		{"live.example", visitor, "127.0.0.2", "127.0.0.2"},
		{"127.0.0.1", visitor, "10.0.0.5", "10.0.0.5"},
		{"live.example", visitor, "10.0.0.5", "10.0.0.5 203.0.113.5"},
	} {
		bound, _ := netip.ParseAddr(c.bound)
		s := &Server{config: Config{Bound: bound}, candidates: newCandidates(nil, 18000)}
		s.candidates.own = resolved{[]netip.Addr{netip.MustParseAddr(own)}, time.Now().Add(time.Hour)}
		s.candidates.resolve = func(_ context.Context, host string) ([]netip.Addr, error) {
			addr, err := netip.ParseAddr(names[host])
			return []netip.Addr{addr}, err
		}
		list, err := s.ownCandidates(t.Context(), &http.Request{Host: c.host, RemoteAddr: c.client + ":4000"})
		var got []string
		for _, candidate := range list[:len(list)/2] { // the second half repeats them for TCP
			got = append(got, candidate.Addr.Addr().String())
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: offered %v, %v", c, got, err)
		}
	}
}

func TestAnswerStartsWithTheAddressThatWasReached(t *testing.T) {
	const off, own = "203.0.113.1", "203.0.113.2"
	ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(own), Port: 1985})

	for _, c := range []struct{ configured, host, want string }{
		{"", "live.example", own},
		{"live.example", "live.example", own},
		{off + " " + own, own, own},
		{"198.51.100.9 " + own, "198.51.100.9", "198.51.100.9"}, // behind NAT
	} {
		s := &Server{candidates: newCandidates(strings.Fields(c.configured), 18000)}
		s.candidates.remember("live.example", []netip.Addr{netip.MustParseAddr(off), netip.MustParseAddr(own)})

		list, err := s.ownCandidates(ctx, &http.Request{Host: c.host, RemoteAddr: "198.51.100.7:4000"})
		if err != nil || list[0].Addr.Addr().String() != c.want {
			t.Errorf("%+v: offered %v, %v", c, list, err)
		}
	}
}
