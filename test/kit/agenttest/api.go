package agenttest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
)

// Caller is a client of the peer's system API.
type Caller struct {
	peer   *Peer
	Client http.Client
	header http.Header
}

// Local calls from this host.
func (p *Peer) Local() Caller {
	return Caller{peer: p, Client: http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: Timeout}}
}

// From calls over loopback, with a PROXY header that names addr as the client.
func (p *Peer) From(addr string) Caller {
	family := "TCP4"
	if strings.Contains(addr, ":") {
		family = "TCP6"
	}
	dial := func(ctx context.Context, network, to string) (net.Conn, error) {
		conn, err := (&net.Dialer{}).DialContext(ctx, network, to)
		if err == nil {
			_, err = fmt.Fprintf(conn, "PROXY %s %s %s 40000 12025\r\n", family, addr, addr)
		}
		return conn, err
	}
	return Caller{peer: p, Client: http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}, Timeout: Timeout}}
}

// With adds a header to each request.
func (c Caller) With(name, value string) Caller {
	c.header = c.header.Clone()
	if c.header == nil {
		c.header = make(http.Header)
	}
	c.header.Set(name, value)
	return c
}

// Call sends a request with an optional JSON body, and returns the response.
func (c Caller) Call(t *testing.T, method, path, body string) (status int, answer string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.peer.System+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for name := range c.header {
		r.Header.Set(name, c.header.Get(name))
		if name == "Host" {
			r.Host = c.header.Get(name)
		}
	}
	response, err := c.Client.Do(r)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatalf("%s %s: %v", method, path, err)
	}
	return response.StatusCode, string(text)
}

// Get decodes the data of an API response.
func (p *Peer) Get(t *testing.T, path string, into any) {
	t.Helper()
	status, answer := p.Local().Call(t, "GET", path, "")
	if status != http.StatusOK {
		t.Fatalf("GET %s = %d %s", path, status, answer)
	}
	if err := json.Unmarshal([]byte(answer), &struct {
		Data any `json:"data"`
	}{into}); err != nil {
		t.Fatalf("GET %s: %v in %s", path, err, answer)
	}
}

// Scrape is the text of /metrics at one moment.
type Scrape string

// Scrape reads the peer's metrics.
func (p *Peer) Scrape(t *testing.T) Scrape {
	t.Helper()
	_, text := p.Local().Call(t, "GET", "/metrics", "")
	return Scrape(text)
}

// Metric is [Scrape.Metric] of a new scrape.
func (p *Peer) Metric(t *testing.T, name string, labels ...string) float64 {
	t.Helper()
	return p.Scrape(t).Metric(t, name, labels...)
}

// Metric returns the sum of the series that have all the labels, or -1 if there is none.
func (s Scrape) Metric(t *testing.T, name string, labels ...string) float64 {
	t.Helper()
	sum := 0.0
	found := false
series:
	for line := range strings.Lines(string(s)) {
		line = strings.TrimSpace(line)
		at := max(0, strings.LastIndex(line, " ")) // labels may hold spaces
		series := line[:at]
		value := line[at:]
		if series != name && !strings.HasPrefix(series, name+"{") {
			continue
		}
		for _, label := range labels {
			if !strings.Contains(series, label) {
				continue series
			}
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
		if err != nil {
			t.Fatalf("metric %q: %v", line, err)
		}
		sum += v
		found = true
	}
	if !found {
		return -1
	}
	return sum
}

// Values for requests.
const (
	RemoteIP     = "203.0.113.9" // outside the default -origin-allow
	RegisterPath = "/api/v1/srs/register"
)

// Heartbeat returns the body of a registration.
func Heartbeat(server, pid, ip, rtmp string) string {
	return fmt.Sprintf(`{"ip":%q,"server":%q,"service":"s%s","pid":%q,"rtmp":[%q]}`, ip, server, pid, pid, rtmp)
}

// OtherOrigin swaps the ids o1 and o2.
func OtherOrigin(id string) string {
	if id == "o1" {
		return "o2"
	}
	return "o1"
}

// Origin is an origin as the API shows it.
type Origin struct {
	ID, State, Service, IP string
	Weight, Streams        int
	Static                 bool
	Endpoints              map[string][]string
}

// Origins returns the origins by id.
func (p *Peer) Origins(t *testing.T) map[string]Origin {
	t.Helper()
	var data struct{ Origins []Origin }
	p.Get(t, "/api/v1/origins", &data)
	byID := make(map[string]Origin)
	for _, o := range data.Origins {
		byID[o.ID] = o
	}
	return byID
}

// State returns the state of an origin, or "" if it is unknown.
func (p *Peer) State(t *testing.T, id string) string {
	t.Helper()
	return p.Origins(t)[id].State
}

// Placement is a placement as the API shows it.
type Placement struct {
	Stream, Origin string
	Epoch          uint64
	Publishing     bool
	Sessions       int
}

// Placements returns the placements by stream.
func (p *Peer) Placements(t *testing.T) map[string]Placement {
	t.Helper()
	var data struct{ Placements []Placement }
	p.Get(t, "/api/v1/placements", &data)
	byStream := make(map[string]Placement)
	for _, s := range data.Placements {
		byStream[s.Stream] = s
	}
	return byStream
}

// OriginOf returns the origin of a stream in the default vhost.
func (p *Peer) OriginOf(t *testing.T, stream string) string {
	t.Helper()
	return p.Placements(t)["__defaultVhost__/"+stream].Origin
}
