package httpstream_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net/http"
	"testing"

	"srsx/proxy/http/httpstream"
	"srsx/proxy/inet"
	"srsx/proxy/ratelimit"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/httpporttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// forwarded are the headers by which origins learn the client's address.
var forwarded = []string{"X-Forwarded-For", "X-Real-Ip", "Forwarded", "X-Forwarded-Host", "X-Forwarded-Proto"}

func TestOriginSeesTheRealClient(t *testing.T) {
	t.Parallel()
	const get = "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n"
	v1 := "PROXY TCP4 203.0.113.7 127.0.0.1 5555 80\r\n"
	v1IPv6 := "PROXY TCP6 2001:db8::7 ::1 5555 80\r\n"
	v2 := "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\xcb\x00\x71\x07\x7f\x00\x00\x01\x15\xb3\x00\x50"
	v2Local := "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00" // the balancer's own health check
	for name, c := range map[string]struct {
		trusted string // empty: none
		sent    string
		client  string // in the log
		want    [5]string
	}{
		"an untrusted client without headers": {
			"", get, "127.0.0.1:", [5]string{"127.0.0.1", "127.0.0.1", "", "h", "http"},
		},
		"an untrusted client's headers": { // it is on this host, so it may be a web server
			"10.0.0.0/8", get + "X-Forwarded-For: 192.0.2.1\r\nX-Real-IP: 192.0.2.1\r\nForwarded: for=192.0.2.1\r\n" +
				"X-Forwarded-Host: evil\r\nX-Forwarded-Proto: https\r\n",
			"0.0.0.0:",
			[5]string{"0.0.0.0", "0.0.0.0", "", "h", "http"},
		},
		"an untrusted client's headers, named as of one connection": {
			"", get + "Connection: X-Forwarded-For, X-Real-IP\r\nX-Forwarded-For: 192.0.2.1\r\n",
			"0.0.0.0:",
			[5]string{"0.0.0.0", "0.0.0.0", "", "h", "http"},
		},
		"a trusted proxy": {
			"127.0.0.1", get + "X-Forwarded-For: 192.0.2.1\r\nX-Forwarded-Host: cdn.example.com\r\nX-Forwarded-Proto: https\r\n",
			"192.0.2.1:0",
			[5]string{"192.0.2.1, 127.0.0.1", "192.0.2.1", "", "cdn.example.com", "https"},
		},
		"a trusted proxy behind untrusted ones": {
			"127.0.0.1", get + "X-Forwarded-For: 2001:db8::1, 192.0.2.2\r\nX-Forwarded-For: 192.0.2.3\r\nForwarded: for=192.0.2.1\r\n",
			"192.0.2.3:0",
			[5]string{"192.0.2.3, 127.0.0.1", "192.0.2.3", "for=192.0.2.3, for=127.0.0.1", "h", "http"},
		},
		"a trusted proxy that adds the port": {
			"127.0.0.1", get + "X-Forwarded-For: [2001:db8::1]:4711\r\n",
			"[2001:db8::1]:0",
			[5]string{"2001:db8::1, 127.0.0.1", "2001:db8::1", "", "h", "http"},
		},
		"a trusted proxy that says X-Real-IP": {
			"127.0.0.1", get + "X-Real-IP: 192.0.2.1\r\n",
			"192.0.2.1:0",
			[5]string{"192.0.2.1, 127.0.0.1", "192.0.2.1", "", "h", "http"},
		},
		"a trusted proxy that says nothing": {
			"127.0.0.1", get, "127.0.0.1:", [5]string{"127.0.0.1", "127.0.0.1", "", "h", "http"},
		},
		"a trusted proxy that talks nonsense": {
			"127.0.0.1", get + "X-Forwarded-For: unknown\r\n", "0.0.0.0:", [5]string{"0.0.0.0, 127.0.0.1", "0.0.0.0", "", "h", "http"},
		},
		"PROXY protocol 1": {
			"127.0.0.1", v1 + get, "203.0.113.7:5555", [5]string{"203.0.113.7", "203.0.113.7", "", "h", "http"},
		},
		"PROXY protocol 1, IPv6": {
			"127.0.0.1", v1IPv6 + get, "[2001:db8::7]:5555", [5]string{"2001:db8::7", "2001:db8::7", "", "h", "http"},
		},
		"PROXY protocol 2": {
			"127.0.0.1", v2 + get, "203.0.113.7:5555", [5]string{"203.0.113.7", "203.0.113.7", "", "h", "http"},
		},
		"PROXY protocol 2 of a check": {
			"127.0.0.1", v2Local + get, "127.0.0.1:", [5]string{"127.0.0.1", "127.0.0.1", "", "h", "http"},
		},
		"an untrusted client behind a trusted balancer": { // it forwards the client's headers unchecked
			"127.0.0.1", v2 + get + "X-Forwarded-For: 192.0.2.1\r\n",
			"203.0.113.7:5555",
			[5]string{"203.0.113.7", "203.0.113.7", "", "h", "http"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startTrusting(t, c.trusted, ratelimit.Limits{})
			if status := statusOf(t, p, c.sent+"Connection: close\r\n\r\n"); status != http.StatusOK {
				t.Fatalf("status %d", status)
			}
			seen := p.Origin.Seen("http")[0].Request.Header
			for i, header := range forwarded {
				if got := seen.Values(header); len(got) > 1 || seen.Get(header) != c.want[i] {
					t.Errorf("origin saw %s: %q; want %q", header, got, c.want[i])
				}
			}
			waittest.Eventually(t, "the log names the client "+c.client, func() bool {
				return len(p.Log.Lines("session ended", "client="+c.client)) == 1
			})
		})
	}
}

// After its first request, a connection reads its socket directly. No layer below may keep bytes back.
func TestPipelinedRequestsWithTLSBehindABalancer(t *testing.T) {
	t.Parallel()
	const requests = 50

	trusted, _ := inet.ParseNetworks("127.0.0.1")
	site := tlstest.NewSite(t)
	p := httpporttest.StartWith(t, httpporttest.Setup{
		Origins: []*origintest.Origin{origintest.Start(t, origintest.Config{})}, Listen: listen.Config{Trusted: trusted, TLS: site.Server},
	})

	raw, _ := p.Raw(t, "PROXY TCP4 203.0.113.7 127.0.0.1 5555 443\r\n")
	conn := tls.Client(raw, site.Client)
	defer raw.Close()

	for range requests { // each is a record of its own
		_, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: h\r\n\r\n")
		if err != nil {
			t.Fatal(err)
		}
	}

	responses := bufio.NewReader(conn)
	for i := range requests {
		if status := readStatus(t, responses); status != http.StatusOK {
			t.Fatalf("request %d: status %d", i, status)
		}
	}
}

// startTrusting runs a peer that trusts the proxies of one network.
func startTrusting(t *testing.T, network string, limits ratelimit.Limits) *httpporttest.Peer {
	t.Helper()
	var trusted inet.Networks
	if network != "" {
		var err error
		trusted, err = inet.ParseNetworks(network)
		if err != nil {
			t.Fatal(err)
		}
	}
	origin := origintest.Start(t, origintest.Config{Script: httpporttest.Answer(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, httpporttest.Media) })})
	return httpporttest.StartWith(t, httpporttest.Setup{
		Origins: []*origintest.Origin{origin}, Limits: limits, Listen: listen.Config{Trusted: trusted},
		Change: func(c *httpstream.Config) { c.Trusted = trusted },
	})
}

// statusOf sends a request by hand and returns the answer's status.
func statusOf(t *testing.T, p *httpporttest.Peer, sent string) int {
	t.Helper()
	conn, reader := p.Raw(t, sent)
	defer conn.Close()
	return readStatus(t, reader)
}

func readStatus(t *testing.T, reader *bufio.Reader) int {
	t.Helper()
	response, err := http.ReadResponse(reader, nil) //nolint:bodyclose // ends with the connection
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.Copy(io.Discard, response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode
}

// Limits count clients, not the balancer that they come through.
func TestLimitsCountTheRealClient(t *testing.T) {
	t.Parallel()
	p := startTrusting(t, "127.0.0.1", ratelimit.Limits{SessionRatePerClient: 0.001}) // a burst of one, and no token to wait for
	for _, c := range []struct {
		client string
		want   int
	}{{"192.0.2.1", 200}, {"192.0.2.1", 429}, {"192.0.2.2", 200}, {"192.0.2.2", 429}} {
		if status := statusOf(t, p, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\nX-Forwarded-For: "+c.client+"\r\n\r\n"); status != c.want {
			t.Errorf("client %s: status %d; want %d", c.client, status, c.want)
		}
	}
	if refused := p.Log.Lines("client refused", "client=192.0.2.1:0", "limit"); len(refused) != 1 {
		t.Errorf("log = %q; want a line for the refused client", refused)
	}
}

func TestViewersBehindATrustedProxyAreSessionsOfTheirOwn(t *testing.T) {
	t.Parallel()
	p := startTrusting(t, "127.0.0.1", ratelimit.Limits{})
	for _, client := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.1"} {
		statusOf(t, p, "GET /live/s.m3u8 HTTP/1.1\r\nHost: h\r\nX-Forwarded-For: "+client+"\r\n\r\n")
	}
	if open := p.Router.Sessions(); len(open) != 2 || open[0].Client.Addr() == open[1].Client.Addr() {
		t.Errorf("sessions = %+v; want one of each viewer", open)
	}
}
