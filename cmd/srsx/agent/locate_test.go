package agent_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"srsx/proxy/admin/client"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/waittest"
)

// askAsViewer follows no redirect. header has names and values in turn. into may be nil.
func askAsViewer(t *testing.T, method, url string, into any, header ...string) (int, http.Header) {
	t.Helper()

	request, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}

	for pair := range slices.Chunk(header, 2) {
		request.Header.Set(pair[0], pair[1])
	}
	request.Host = request.Header.Get("Host")

	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if into != nil {
		err = json.NewDecoder(response.Body).Decode(into)
		if err != nil {
			t.Fatalf("%s: %s: %v", url, response.Status, err)
		}
	}

	return response.StatusCode, response.Header
}

// locatedFLV returns the HTTP-FLV address at each edge.
func locatedFLV(t *testing.T, p *agenttest.Peer, stream string, header ...string) (urls []string) {
	t.Helper()

	var answer struct {
		Edges []struct{ Addresses []client.Address }
	}
	_, got := askAsViewer(t, "GET", "http://"+p.HTTP+"/locate.json?stream="+stream, &answer, header...)
	if got.Get("Access-Control-Allow-Origin") != "*" || got.Get("Cache-Control") != "no-store" {
		t.Errorf("want an answer for every site and no cache: %v", got)
	}

	for _, edge := range answer.Edges {
		for _, a := range edge.Addresses {
			if a.Kind == "flv" {
				urls = append(urls, a.URL)
			}
		}
	}

	return urls
}

func startPublicEdge(t *testing.T, name, config, seed string, flags ...string) *agenttest.Peer {
	t.Helper()
	p, _ := startMember(t, name, config, append(flags, "-role", "edge", "-non-voter", "-join", seed, "-public-host", "127.0.0.1")...)

	return p
}

func awaitEdges(t *testing.T, p *agenttest.Peer, count int) {
	t.Helper()
	waittest.Eventually(t, fmt.Sprint(count, " edges are named"), func() bool { return len(locatedFLV(t, p, "live/cam")) == count })
}

func TestOnlyNewViewersAreRedirected(t *testing.T) {
	t.Parallel()
	proxy, seed := startMember(t, "proxy", "vhosts: [tv.example]", "-bootstrap-expect", "1", "-redirect", "-place-timeout", "50ms")
	edge := startPublicEdge(t, "edge", "", seed, "-redirect", "-place-timeout", "50ms")
	awaitEdges(t, proxy, 1)

	const mark = "srsx_located=1"
	for _, c := range []struct {
		method, from, to string
		header           []string
	}{
		{"GET", proxy.HTTP + "/live/a%20b.flv?key=x%2Fy&b", edge.HTTP + "/live/a%20b.flv?key=x%2Fy&b&" + mark, nil},
		{"GET", proxy.HTTP + "/live/cam.ts", edge.HTTP + "/live/cam.ts?" + mark, nil},
		{"GET", proxy.HTTP + "/live/cam/index.m3u8", edge.HTTP + "/live/cam/index.m3u8?" + mark, nil},
		{"GET", proxy.HTTP + "/live/cam.m3u8", edge.HTTP + "/live/cam.m3u8?vhost=tv.example&" + mark, []string{"Host", "tv.example"}},
		{"POST", proxy.API + "/rtc/v1/whep/?app=live&stream=cam", edge.API + "/rtc/v1/whep/?app=live&stream=cam&" + mark, nil},
		{"POST", proxy.API + "/live/cam/whep", edge.API + "/live/cam/whep?" + mark, nil},

		{"GET", edge.HTTP + "/live/cam.flv", "", nil},
		{"GET", proxy.HTTP + "/live/cam.flv?" + mark, "", nil},
		{"GET", proxy.HTTP + "/live/cam.ts", "", []string{"X-Srsx-Hop", "edge"}},
		{"GET", proxy.HTTP + "/live/cam.flv", "", []string{"Upgrade", "websocket"}},
		{"GET", proxy.HTTP + "/live/cam.flv", "", []string{"X-Forwarded-Proto", "https"}},
		{"GET", proxy.HTTP + "/live/cam.m3u8?hls_ctx=x", "", nil},
		{"GET", proxy.HTTP + "/live/cam.mp3", "", nil},
		{"POST", proxy.API + "/live/cam/whep?" + mark, "", nil},
		{"POST", proxy.API + "/live/cam/whep", "", []string{"Authorization", "Bearer x"}},
		{"POST", proxy.API + "/live/cam/whip", "", nil},
	} {
		waittest.Eventually(t, fmt.Sprint(c), func() bool {
			status, got := askAsViewer(t, c.method, "http://"+c.from, nil, c.header...)
			if c.to == "" {
				return got.Get("Location") == ""
			}

			if got.Get("Location") != "" { // an edge at which no viewer arrives is soon no longer named
				askAsViewer(t, c.method, got.Get("Location"), nil)
			}

			keepsMethod := status == map[string]int{"GET": 302, "POST": 307}[c.method]
			location := regexp.MustCompile(`srsx_way=[^&]*&`).ReplaceAllString(got.Get("Location"), "")

			return keepsMethod && location == "http://"+c.to && got.Get("Access-Control-Allow-Origin") == "*"
		})
	}

	edge.StopWith(t, syscall.SIGTERM)
	awaitEdges(t, proxy, 0)
	if _, got := askAsViewer(t, "GET", "http://"+proxy.HTTP+"/live/cam.flv", nil); got.Get("Location") != "" {
		t.Errorf("without an edge, the viewer is sent to %s", got.Get("Location"))
	}
}

func TestFullEdgeIsShownAndNotNamed(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Config: "limits: {sessions: 4}", Flags: []string{"-role", "both", "-public-host", "127.0.0.1"}})
	p.StartOrigin(t, origintest.Config{})
	p.Publish(t, "cam")
	p.Play(t, "cam")

	waittest.Eventually(t, "the address has the query", func() bool {
		return slices.Equal(locatedFLV(t, p, "live/cam&query=a%3D1%26b"), []string{"http://" + p.HTTP + "/live/cam.flv?a=1&b"})
	})

	p.Play(t, "cam") // the publisher and the pull take sessions too
	for command, want := range map[string]string{
		"doctor": "peer1 is full, with 4 of 4 sessions", "capacity": "edges with room: 0 of 1", "capacity -edges": " full ",
		"stream locate live/cam": "no room in sessions",
	} {
		waittest.Eventually(t, command+" says "+want, func() bool {
			_, out, notes := p.Run(strings.Fields(command)...)
			return strings.Contains(out+notes, want)
		})
	}

	awaitEdges(t, p, 0)
	if status := readiness(t, p); status != http.StatusOK {
		t.Errorf("/readyz of a full edge answers %d", status)
	}
}

func TestOutsideEdgeNamesOnlyAddressesThatWork(t *testing.T) {
	t.Parallel()
	upstream := agenttest.Start(t, agenttest.Options{Flags: []string{"-dev"}})
	edge := agenttest.Start(t, agenttest.Options{
		Flags:  []string{"-role", "edge", "-public-host", "::1", "-public-ports", "http=443+tls"},
		Config: fmt.Sprintf("origins: [{id: up, address: 127.0.0.1, rtmp: [%q]}]", upstream.RTMP),
	})

	waittest.Eventually(t, "the address has the public port", func() bool {
		return slices.Equal(locatedFLV(t, edge, "live/cam"), []string{"https://[::1]:443/live/cam.flv"})
	})

	for _, query := range []string{"", "stream=cam", "stream=live/cam&query=a%23b", "stream=live/cam&query=a%0d%0a"} {
		if status, _ := askAsViewer(t, "GET", "http://"+edge.HTTP+"/locate.json?"+query, nil); status != http.StatusBadRequest {
			t.Errorf("%q: status %d, want 400", query, status)
		}
	}
}

// maxMindFile writes a database in which 128.0.0.0/1 has the record {FIELD: {iso_code: NO}}, and 0.0.0.0/1 none. See the
// MaxMind DB File Format Specification 2.0.
func maxMindFile(t *testing.T, field string) string {
	t.Helper()

	text := func(s string) string { return string([]byte{0x40 | byte(len(s))}) + s }
	tree := "\x00\x00\x01" + "\x00\x00\x11"
	data := "\xe1" + text(field) + "\xe1" + text("iso_code") + text("NO")
	metadata := "\xe4" + text("node_count") + "\xc1\x01" + text("record_size") + "\xa1\x18" + text("ip_version") + "\xa1\x04" +
		text("binary_format_major_version") + "\xa1\x02"

	return agenttest.WriteFile(t, tree+strings.Repeat("\x00", 16)+data+"\xab\xcd\xefMaxMind.com"+metadata)
}

func TestViewersGoToTheirRegion(t *testing.T) {
	t.Parallel()
	proxy, seed := startMember(t, "proxy", "", "-bootstrap-expect", "1", "-geoip", maxMindFile(t, "country"))
	north := startPublicEdge(t, "e1", "", seed, "-region", "north")
	campus := startPublicEdge(t, "e2", "", seed, "-region", "campus")

	shared := agenttest.WriteFile(t, `
regions: [{name: north, countries: [NO, se]}, {name: campus, networks: [192.0.2.0/24]}]
access: {play: [{match: live/paid, keys: [0123456789abcdef]}]}`)
	waittest.Eventually(t, "the regions are shared", func() bool {
		code, _, _ := proxy.Run("config", "apply", "-yes", shared)
		return code == 0
	})

	for viewer, edge := range map[string]*agenttest.Peer{"203.0.113.7": north, "192.0.2.7": campus} {
		waittest.Eventually(t, viewer+" gets its region's edge first", func() bool {
			urls := locatedFLV(t, proxy, "live/cam", "X-Forwarded-For", viewer)
			return len(urls) == 2 && strings.Contains(urls[0], edge.HTTP)
		})
	}

	_, _, notes := proxy.Run("stream", "locate", "live/paid", "-client", "203.0.113.7")
	if !strings.Contains(notes, "region: north") || !strings.Contains(notes, "is guarded") {
		t.Errorf("stream locate says %q", notes)
	}
}

func TestBadSettingsForLocatingAreNamed(t *testing.T) {
	t.Parallel()

	for config, want := range map[string]string{
		"public-host: https://edge.example":             "without scheme or port",
		"public-host: edge.example:443":                 "without scheme or port",
		"public-ports: https=443":                       "PORT+tls",
		"public-host: 0.0.0.0":                          "no host that viewers can reach",
		"regions: [{name: a}]":                          "networks or countries",
		"regions: [{name: a, countries: [UK]}]":         "ISO 3166-1",
		"regions: [{name: a, countries: [DEU]}]":        "ISO 3166-1",
		"regions: [{name: a, networks: [10.0/8]}]":      "address/bits",
		"geoip: " + agenttest.WriteFile(t, "a,b"):       "unpacked .mmdb",
		"geoip: " + maxMindFile(t, "autonomous_system"): "Country or City",
	} {
		code, _, errs := agenttest.Run("agent", "-check", "-config", agenttest.WriteFile(t, config))
		if code == 0 || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, %q; want %q", config, code, errs, want)
		}
	}
}
