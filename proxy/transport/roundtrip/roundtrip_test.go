package roundtrip_test

import (
	"net"
	"testing"
	"time"

	"srsx/proxy/transport/roundtrip"
)

func TestMeasure(t *testing.T) {
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	_, port, _ := net.SplitHostPort(ln.Addr().String())
	byName := net.JoinHostPort("localhost", port)
	began := time.Now()
	if measured, err := roundtrip.Measure(t.Context(), byName); err != nil || measured <= 0 || measured > time.Since(began) {
		t.Errorf("by name: %v, %v; want a part of the call's time", measured, err)
	}
	_ = ln.Close()
	if _, err := roundtrip.Measure(t.Context(), byName); err == nil {
		t.Error("a closed port was measured")
	}
	if measured, err := roundtrip.Measure(t.Context(), ln.Addr().String()); measured != 0 || err != nil {
		t.Errorf("a loopback address: %v, %v; want 0 without a connection", measured, err)
	}
}
