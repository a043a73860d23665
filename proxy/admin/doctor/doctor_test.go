package doctor_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"srsx/proxy/admin/doctor"
)

func voters(states ...string) []doctor.Peer {
	var peers []doctor.Peer
	for i, state := range states {
		peers = append(peers, doctor.Peer{Name: string(rune('a' + i)), State: state, Version: "v1", Voter: true, Leader: i == 0 && state == "alive"})
	}
	return peers
}

func find(t *testing.T, findings []doctor.Finding, check string) doctor.Finding {
	t.Helper()
	for _, f := range findings {
		if f.Check == check {
			return f
		}
	}
	t.Fatalf("nothing about %s in %+v", check, findings)
	return doctor.Finding{}
}

func TestQuorumCheck(t *testing.T) {
	leaderless := voters("alive", "alive", "alive")
	leaderless[0].Leader = false
	for name, c := range map[string]struct {
		peers []doctor.Peer
		level doctor.Level
		do    string
	}{
		"all there":        {voters("alive", "alive", "alive"), doctor.OK, ""},
		"one alone":        {voters("alive"), doctor.OK, ""},
		"one away":         {voters("alive", "failed", "alive"), doctor.Warn, "start b, or srsx force-leave it"},
		"no majority":      {voters("alive", "failed", "failed"), doctor.Bad, "start b, c"},
		"two of two":       {voters("alive", "alive"), doctor.Warn, "add a peer"},
		"one of two votes": {append(voters("alive"), doctor.Peer{Name: "b", State: "alive"}), doctor.Warn, "stops new streams"},
		"the other left":   {append(voters("alive"), doctor.Peer{Name: "b", State: "left"}), doctor.OK, ""},
		"no leader":        {leaderless, doctor.Bad, "cluster port"},
		"majority is bad":  {voters("failed", "failed", "alive"), doctor.Bad, "A majority is lost for good"},
	} {
		f := find(t, doctor.Peers(t.Context(), c.peers), "quorum")
		if f.Level != c.level || !strings.Contains(f.Do, c.do) || (c.do == "" && f.Do != "") {
			t.Errorf("%s: %+v; want %s and %q", name, f, c.level, c.do)
		}
		if (f.Code == doctor.NoQuorum) != (c.level == doctor.Bad) {
			t.Errorf("%s: has the code %q", name, f.Code)
		}
	}
}

func TestVersionCheck(t *testing.T) {
	peers := voters("alive", "alive", "failed")
	peers[2].Version = "v0" // a failed peer does not count
	if f := find(t, doctor.Peers(t.Context(), peers), "versions"); f.Level != doctor.OK {
		t.Errorf("one version: %+v", f)
	}
	peers[1].Version = "v2"
	if f := find(t, doctor.Peers(t.Context(), peers), "versions"); f.Level != doctor.Warn || f.What != "v1 at a; v2 at b" {
		t.Errorf("two versions: %+v", f)
	}
}

func TestClocksAreCompared(t *testing.T) {
	ahead := time.Duration(0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Date", time.Now().Add(ahead).UTC().Format(http.TimeFormat))
	}))
	defer server.Close()
	peers := voters("alive", "alive")
	peers[1].System = server.Listener.Addr().String()
	if f := find(t, doctor.Peers(t.Context(), peers), "clock of b"); f.Level != doctor.OK {
		t.Errorf("the same clock: %+v", f)
	}
	ahead = time.Minute
	if f := find(t, doctor.Peers(t.Context(), peers), "clock of b"); f.Level != doctor.Warn || !strings.Contains(f.What, "differs by") {
		t.Errorf("a minute ahead: %+v", f)
	}
	server.Close()
	if f := find(t, doctor.Peers(t.Context(), peers), "clock of b"); f.Level != doctor.Unknown || !strings.Contains(f.What, "not reached") {
		t.Errorf("gone: %+v", f)
	}
	peers[1].System = ""
	if f := find(t, doctor.Peers(t.Context(), peers), "clock of b"); f.Level != doctor.Unknown {
		t.Errorf("without a system API: %+v", f)
	}
}

func TestClockCheckWithTLSOrWithoutDate(t *testing.T) {
	var date []string // none
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header()["Date"] = date })
	plain := httptest.NewServer(handler)
	encrypted := httptest.NewTLSServer(handler)
	defer plain.Close()
	defer encrypted.Close()
	peers := voters("alive", "alive")
	peers[1].System = plain.Listener.Addr().String()
	if f := find(t, doctor.Peers(t.Context(), peers), "clock of b"); f.Level != doctor.Unknown || !strings.Contains(f.What, "no time") {
		t.Errorf("no Date: %+v", f)
	}
	date = []string{time.Now().Add(time.Minute).UTC().Format(http.TimeFormat)}
	peers[1].System = encrypted.Listener.Addr().String()
	if f := find(t, doctor.Peers(t.Context(), peers), "clock of b"); f.Level != doctor.Warn || !strings.Contains(f.What, "differs by") {
		t.Errorf("a minute ahead by TLS: %+v", f)
	}
}

func TestPeerPortCheck(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	peers := voters("alive", "alive")
	peers[1].Cluster, peers[1].Gossip = ln.Addr().String(), "127.0.0.1:12027"
	if f := find(t, doctor.Peers(t.Context(), peers), "ports of b"); f.Level != doctor.OK {
		t.Errorf("open: %+v", f)
	}
	peers[1].State = "failed"
	if f := find(t, doctor.Peers(t.Context(), peers), "ports of b"); f.Level != doctor.Bad || !strings.Contains(f.Do, "open 127.0.0.1:12027 (TCP and UDP)") {
		t.Errorf("gossip does not pass: %+v", f)
	}
	_ = ln.Close()
	for state, level := range map[string]doctor.Level{"alive": doctor.Bad, "failed": doctor.Warn} {
		peers[1].State = state
		if f := find(t, doctor.Peers(t.Context(), peers), "ports of b"); f.Level != level || !strings.Contains(f.What, "-cluster is not reached") {
			t.Errorf("closed, %s: %+v", state, f)
		}
	}
}

func TestLocalPortChecks(t *testing.T) {
	ln, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	if f := doctor.Listener(t.Context(), "rtmp", addr); f.Level != doctor.OK {
		t.Errorf("open: %+v", f)
	}
	if f := doctor.Free(t.Context(), "rtmp", "tcp", netip.MustParseAddrPort(addr)); f.Level != doctor.Bad || !strings.Contains(f.Do, "ss -ltnp") {
		t.Errorf("taken: %+v", f)
	}
	_ = ln.Close()
	if f := doctor.Listener(t.Context(), "rtmp", addr); f.Level != doctor.Bad {
		t.Errorf("closed: %+v", f)
	}
	if f := doctor.Free(t.Context(), "rtmp", "tcp", netip.MustParseAddrPort(addr)); f.Level != doctor.OK {
		t.Errorf("free: %+v", f)
	}
	packets, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr = packets.LocalAddr().String()
	if f := doctor.Free(t.Context(), "srt", "udp", netip.MustParseAddrPort(addr)); f.Level != doctor.Bad || f.Check != "port srt/udp" || !strings.Contains(f.Do, "ss -lunp") {
		t.Errorf("taken by UDP: %+v", f)
	}
	_ = packets.Close()
	if f := doctor.Free(t.Context(), "srt", "udp", netip.MustParseAddrPort(addr)); f.Level != doctor.OK {
		t.Errorf("free by UDP: %+v", f)
	}
}

func TestHostChecks(t *testing.T) {
	if f := find(t, doctor.Host(doctor.Needs{Files: 1, Buffer: 1}), "descriptors"); f.Level != doctor.OK {
		t.Errorf("little is needed: %+v", f)
	}
	findings := doctor.Host(doctor.Needs{Files: 1 << 62, Buffer: 1 << 62})
	if f := find(t, findings, "descriptors"); f.Level != doctor.Warn || !strings.Contains(f.Do, "LimitNOFILE") {
		t.Errorf("too many: %+v", f)
	}
	if f := find(t, findings, "net.core.rmem_max"); f.Do != "" && !strings.Contains(f.Do, "sysctl") {
		t.Errorf("too large: %+v", f)
	}
}

func TestAddressOfAnotherHostIsNotBlamedOnAProcess(t *testing.T) {
	f := doctor.Free(t.Context(), "rtmp", "tcp", netip.MustParseAddrPort("203.0.113.7:1935"))
	if f.Level != doctor.Bad || !strings.Contains(f.Do, "an address of this host") {
		t.Errorf("%+v; want advice on the address", f)
	}
}
