package agent_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// startLimited starts a peer with limits and one origin.
func startLimited(t *testing.T, limits string, flags ...string) *agenttest.Peer {
	t.Helper()
	p := agenttest.Start(t, agenttest.Options{Config: "limits: {" + limits + "}\n", Flags: flags})
	p.StartOrigin(t, origintest.Config{})
	return p
}

func requireLimit(t *testing.T, what string, err error, limit string) {
	t.Helper()
	if (limit == "" && err != nil) || (limit != "" && (err == nil || !strings.Contains(err.Error(), limit))) {
		t.Errorf("%s: %v; want %q", what, err, limit)
	}
}

func TestSessionsAreCappedPerRealClient(t *testing.T) {
	t.Parallel()
	p := startLimited(t, "sessions_per_client: 2, sessions: 5")
	for i, step := range []struct{ client, limit string }{
		{"203.0.113.1", ""},
		{"203.0.113.1", ""},
		{"203.0.113.1", "limit reached: sessions per address"},
		{"203.0.113.2", ""},
		{"2001:db8::1", ""},
		{"2001:db8::2", ""}, // the same /64
		{"2001:db8::3", "limit reached: sessions"},
		{"203.0.113.3", "limit reached: sessions"},
	} {
		requireLimit(t, fmt.Sprint(i, " ", step.client), p.PlayAs(t, step.client, "one"), step.limit)
	}
	var data struct{ Sessions []struct{ Client string } }
	p.Get(t, "/api/v1/sessions", &data)
	if len(data.Sessions) != 5 || !strings.HasPrefix(data.Sessions[0].Client, "203.0.113.1:") {
		t.Errorf("sessions = %v; want five, shown by their real clients", data.Sessions)
	}
}

func TestIPv6ClientsAreCountedByPrefix(t *testing.T) {
	t.Parallel()
	p := startLimited(t, "sessions_per_client: 1")
	requireLimit(t, "first", p.PlayAs(t, "2001:db8::1", "one"), "")
	requireLimit(t, "same /64", p.PlayAs(t, "2001:db8::ffff:2", "one"), "sessions per address")
	requireLimit(t, "another /64", p.PlayAs(t, "2001:db8:0:1::1", "one"), "")
}

func TestEndedSessionFreesItsSlot(t *testing.T) {
	t.Parallel()
	p := startLimited(t, "sessions_per_client: 1")
	c, err := p.Connect(t, agenttest.ProxyHeader("203.0.113.1"))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Play("one"); err != nil {
		t.Fatal(err)
	}
	requireLimit(t, "a second", p.PlayAs(t, "203.0.113.1", "one"), "sessions per address")
	c.Close()
	waittest.Eventually(t, "its place is free", func() bool { return p.PlayAs(t, "203.0.113.1", "one") == nil })
}

func TestSessionsAndStreamsAreRateLimited(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		limits string
		burst  int
		limit  string
		stream func(i int) string
		client func(i int) string
	}{
		"sessions of a client":    {"session_rate_per_client: 0.6", 3, "rate of sessions per address", sameStream, sameClient},
		"sessions in total":       {"session_rate: 0.6", 3, "rate of sessions", sameStream, eachClient},
		"new streams of a client": {"placement_rate_per_client: 0.3", 3, "rate of new streams per address", eachStream, sameClient},
		"new streams in total":    {"placement_rate: 0.3", 3, "rate of new streams", eachStream, eachClient},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startLimited(t, test.limits, "-place-timeout", "2s") // too short for the next token
			start := time.Now()
			for i := range test.burst {
				requireLimit(t, "within the burst", p.PlayAs(t, test.client(i), test.stream(i)), "")
			}
			err := p.PlayAs(t, test.client(test.burst), test.stream(test.burst))
			if time.Since(start) < time.Second { // else the bucket may have a new token
				requireLimit(t, "after the burst", err, test.limit)
			}
			// A per-client limit spares other clients. A limit on new streams spares placed ones.
			if strings.HasSuffix(test.limit, "per address") {
				requireLimit(t, "another client", p.PlayAs(t, "203.0.113.99", test.stream(99)), "")
			}
			if strings.Contains(test.limit, "streams") {
				requireLimit(t, "a known stream", p.PlayAs(t, test.client(0), test.stream(0)), "")
			}
		})
	}
}

func sameStream(int) string { return "one" }

func eachStream(i int) string { return fmt.Sprint("s", i) }

func sameClient(int) string { return "203.0.113.1" }

func eachClient(i int) string { return fmt.Sprint("203.0.113.", i+1) }

func TestScannerCannotFillMemory(t *testing.T) {
	t.Parallel()
	p := startLimited(t, "placement_rate_per_client: 0.1, placements: 40")
	refused := 0
	for i := range 200 {
		r, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://%s/live/scan%d.flv", p.HTTP, i), nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Forwarded-For", "203.0.113.7") // loopback is trusted
		client := p.Local().Client
		response, err := client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		if response.StatusCode == http.StatusTooManyRequests {
			refused++
		}
	}
	if n := len(p.Placements(t)); n > 40 || refused < 100 {
		t.Errorf("%d placements, %d refusals of 200; want at most a burst of placements", n, refused)
	}
	requireLimit(t, "another client", p.PlayAs(t, "203.0.113.8", "one"), "")
}

func TestPlacementsAreCapped(t *testing.T) {
	t.Parallel()
	p := startLimited(t, "placements: 3, placements_per_vhost: 2")
	for i, limit := range []string{"", "", "limit reached"} {
		_, err := p.TryPublish(t, fmt.Sprint("s", i))
		requireLimit(t, fmt.Sprint("stream ", i), err, limit)
	}
	if got := len(p.Placements(t)); got != 2 {
		t.Errorf("%d placements; want 2", got)
	}
}

// The limit applies before any protocol starts.
func TestConnectionsAreCapped(t *testing.T) {
	t.Parallel()
	const most = 10 // the test's own API calls need a few
	p := startLimited(t, fmt.Sprint("connections_per_address: ", most), "-trusted", "192.0.2.0/24")
	var open []net.Conn
	for i := range most + 1 {
		served := false
		conn, err := net.Dial("tcp", p.RTMP) // may fail if the reset arrives first
		if err == nil {
			defer conn.Close()
			open = append(open, conn)
			served = isServed(t, conn)
		}
		if want := i < most; served != want {
			t.Errorf("connection %d is served: %v (%v); want %v", i, served, err, want)
		}
	}
	if got := p.Metric(t, "srsx_connections_rejected_total", `listener="rtmp"`, `limit="address"`); got != 1 {
		t.Errorf("rejected = %v; want 1", got)
	}
	_ = open[0].Close()
	waittest.Eventually(t, "a place is free", func() bool {
		c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: p.RTMP, TCURL: "rtmp://h/live"})
		if err == nil {
			c.Close()
		}
		return err == nil
	})
}

// isServed sends C0 and C1 of a handshake and reports whether there is an
// answer.
func isServed(t *testing.T, conn net.Conn) bool {
	t.Helper()
	if err := conn.SetDeadline(time.Now().Add(agenttest.Timeout)); err != nil {
		t.Fatal(err)
	}
	_, err := conn.Write(append([]byte{3}, make([]byte, 1536)...))
	if err == nil {
		_, err = io.ReadFull(conn, make([]byte, 1))
	}
	return err == nil
}

func TestTrustedAddressIsLimitedByTheTotalsOnly(t *testing.T) {
	t.Parallel()
	p := startLimited(t, "sessions: 3, sessions_per_client: 1, session_rate_per_client: 0.01, placement_rate_per_client: 0.01")
	for i, limit := range []string{"", "", "", "limit reached: sessions"} {
		_, err := p.TryPublish(t, eachStream(i))
		requireLimit(t, eachStream(i), err, limit)
	}
}
