package access_test

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
)

// guard returns play rules from lines such as "live/cam=KEY". Without a key a rule is open, and
// without a pattern it is for all streams.
func guard(lines ...string) *access.Guard {
	var rules []access.Rule
	for _, line := range lines {
		var rule access.Rule
		pattern, key, _ := strings.Cut(line, "=")
		if pattern != "" {
			rule.Match = match(pattern)
		}
		if key != "" {
			rule.Keys = []string{key}
		}
		rules = append(rules, rule)
	}
	return access.New(access.Config{Play: rules}, access.Peers{})
}

// request returns the request for an RTMP name of the app live, or for a path by HTTP.
func request(t *testing.T, host, address string) proxy.Request {
	t.Helper()
	var at identify.Address = identify.RTMP{TcURL: "rtmp://" + host + "/live", Name: address}
	protocol := lb.RTMP
	if strings.HasPrefix(address, "/") {
		path, query, _ := strings.Cut(address, "?")
		at = identify.HTTP{Host: host, URL: &url.URL{Path: path, RawQuery: query}}
		protocol = lb.HTTP
	}
	target, err := identify.VHosts{}.Identify(at)
	if err != nil {
		t.Fatal(err)
	}
	r := target.Request()
	r.Protocol = protocol
	return r
}

func TestClientPassesEachRuleThatItsRequestMayReach(t *testing.T) {
	const other, unclear = "another stream", "ambiguous address"
	for rules, addresses := range map[string]map[string]string{
		"live/cam.preview live/cam=K =": {
			"cam?key=K": "", "cam.preview?key=K": "", "cam.preview": other, "cam.x/y": other, "john.doe": "", "cam/sub": "", "cam-2": "",
			"/live/cam/video1_stream.m3u8": other, "/live/cam-7.ts": other, "/hls/live/cam.m3u8": other, "/live/cam-2.flv": "",
			`a\b`: unclear, `a\b?key=K`: "",
		},
		"live/cam.preview =K":     {"cam.preview": other, "cam.preview?key=K": ""},
		"live/*/* live/*=K":       {"cam.x/y": other, "room/cam": "", "/live/room/cam.m3u8": ""},
		"live/john.doe=A =B":      {"john.doe?key=A": "", "john?key=B": other, "john.x?key=B": other, "jane.roe?key=B": ""},
		"live/a.1=A live/a.2=B =": {"a.1?key=A": other, "a.2?key=B": other},
		"live/cam=A live/*=B":     {"/live/cam/video1_stream.m3u8?key=B": other, `a\b?key=B`: unclear},
		"live/*.hd=K =":           {"cam": other, "cam.hd?key=K": ""},
		"live/john.doe":           {"john.doe": "", `a\b`: unclear},
		"=K":                      {`a\b?key=K`: "", `a\b`: unclear, "cam?key=K&token=a/b": ""},
	} {
		g := guard(strings.Fields(rules)...)
		for address, want := range addresses {
			t.Run(rules+" "+address, func(t *testing.T) { expect(t, g, request(t, "h", address), want) })
		}
	}
}

func TestSignatureDoesNotOpenAnUnclearRequest(t *testing.T) {
	g := access.New(signedOnly("s"), access.Peers{})
	query := sign(t, g, play("live/cam"), time.Now().Add(time.Hour))
	expect(t, g, request(t, "h", "cam?"+query), "")
	expect(t, g, request(t, "h", "cam...vhost...x?"+query), "ambiguous address")
}

// Upstream may take the live stream cam-2 for a segment of cam.
func TestPullMayBeSignedForAForm(t *testing.T) {
	g := guard("live/cam-2=K", "=")
	numbered := play("live/cam-2").Stream
	r := play("live/cam?" + g.SignPull(numbered, ""))
	r.Forms = []lb.Stream{numbered}
	expect(t, g, r, "")
	r.Query = ""
	expect(t, g, r, "another stream")
}

func TestRuleForAnUnlistedVHostGuardsItsHostName(t *testing.T) {
	g := guard("paid.example/*=K", "=")
	expect(t, g, request(t, "free.example", "cam"), "")
	expect(t, g, request(t, "PAID.example:1935", "cam"), "rule 1")
	expect(t, g, request(t, "h", "cam?domain=paid.example"), "rule 1")
	expect(t, g, request(t, "paid.example", "cam?key=K"), "")
}

// The index must find the rule that a search from the top finds.
func TestFirstOfManyPatternsDecides(t *testing.T) {
	pattern := rapid.StringMatching(`(\*|ab|aaba|live)/[ab*]{1,6}`)
	rapid.Check(t, func(r *rapid.T) {
		patterns := rapid.SliceOfN(pattern, 1, 12).Draw(r, "patterns")
		name := rapid.StringMatching(`(ab|aaba|live)/[ab]{1,8}`).Draw(r, "name")
		var lines []string
		want := "no play rule"
		for i, text := range patterns {
			lines = append(lines, text+"=K")
			matcher := regexp.MustCompile("^" + strings.ReplaceAll(text, "*", ".*") + "$")
			if want == "no play rule" && (matcher.MatchString(name) || matcher.MatchString(lb.DefaultVHost+"/"+name)) {
				want = fmt.Sprintf("rule %d:", i+1)
			}
		}
		_, err := guard(lines...).Check(play(name))
		if !strings.Contains(fmt.Sprint(err), want) {
			r.Fatalf("%v; want %s", err, want)
		}
	})
}

func TestSearchForTheKeyOfAPullIsRationed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		keys := make([]string, 10_000)
		for i := range keys {
			keys[i] = fmt.Sprint("key", i)
		}
		upstream := access.New(access.Config{Play: []access.Rule{{Keys: keys}}}, access.Peers{})
		pull := func(key, from string) proxy.Request {
			return play("live/cam?"+guard("="+key).SignPull(play("live/cam").Stream, ""), at(from))
		}
		const flooder, edge = "192.0.2.1", "192.0.2.2"
		forged := pull("wrong", flooder)
		allocations := testing.AllocsPerRun(200, func() { expect(t, upstream, forged, "other keys") })
		if allocations > float64(len(keys))/4 { // each HMAC allocates
			t.Errorf("a refusal makes %.0f allocations; want far fewer than there are keys", allocations)
		}
		expect(t, upstream, pull("key0", flooder), "")
		expect(t, upstream, pull("key9999", flooder), "other keys")
		expect(t, upstream, pull("key9999", edge), "")
		expect(t, upstream, pull("key9999", flooder), "") // the key is remembered
		time.Sleep(2 * time.Second)
		expect(t, upstream, pull("key5000", flooder), "")
	})
}
