package admin_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/origin/registration"
)

const registerPath = "/api/v1/srs/register"

func heartbeat(server, pid, ip, rtmp string) string {
	return fmt.Sprintf(`{"device_id":"d","ip":%q,"server":%q,"service":"s%s","pid":%q,"rtmp":[%q],"http":["8080"],"api":["127.0.0.1:1985"],"srt":["udp://0.0.0.0:10080"],"rtc":["udp://0.0.0.0:8000","tcp://0.0.0.0:8000"],"new_field":{"x":[1]}}`,
		ip, server, pid, pid, rtmp)
}

// register sends a heartbeat as from an address and returns status and error.
func (a api) register(body, from string) (status int, text string) {
	status, reply := a.call("POST", registerPath, body, from)
	text, _ = reply["error"].(string)
	return status, text
}

func TestSRSRegistersAndIsShown(t *testing.T) {
	a := start(t, nil)
	status, body := a.call("POST", registerPath, heartbeat("vid-1", "7", "10.0.0.5", "tcp://0.0.0.0:1935"), "10.0.0.5")
	if status != 200 || body["code"] != 0.0 || body["pid"] == "" {
		t.Fatalf("register = %d %v", status, body)
	}
	_, body = a.call("GET", "/api/v1/origins", "", "127.0.0.1")
	text, _ := json.Marshal(body)
	for _, want := range []string{
		`"total":1`, `"alive":1`, `"id":"vid-1"`, `"state":"up"`, `"rtmp":["10.0.0.5:1935"]`, `"http":["10.0.0.5:8080"]`,
		`"api":["127.0.0.1:1985"]`, `"srt":["udp://10.0.0.5:10080"]`, `"rtc":["udp://10.0.0.5:8000","tcp://10.0.0.5:8000"]`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("origins = %s; want %s in it", text, want)
		}
	}
}

func TestEveryFormOfAnEndpointIsUnderstood(t *testing.T) {
	for form, want := range map[string]string{
		"1935":                    "10.0.0.5:1935",
		":1935":                   "10.0.0.5:1935",
		"tcp://:1935":             "10.0.0.5:1935",
		"tcp://0.0.0.0:1935":      "10.0.0.5:1935",
		"tcp://[::]:1935":         "10.0.0.5:1935",
		"*:1935":                  "10.0.0.5:1935",
		"10.0.0.6:1936":           "10.0.0.6:1936",
		"[fd00::1]:1935":          "[fd00::1]:1935",
		"tcp://[fd00::1]:1935":    "[fd00::1]:1935",
		"[::ffff:10.0.0.7]:1935":  "[::ffff:10.0.0.7]:1935",
		"tcp://media.example:935": "media.example:935",
	} {
		r, err := registration.Rules{}.Registration(registration.Heartbeat{
			IP: "10.0.0.5", Server: "v", Service: "s", PID: "1", RTMP: []string{form}, SRT: []string{"udp://0.0.0.0:8000"},
		})
		if err != nil || r.Origin.Endpoints.RTMP[0] != want || r.Origin.Endpoints.SRT[0] != "udp://10.0.0.5:8000" {
			t.Errorf("%s = %v, %v; want %s", form, r.Origin.Endpoints, err, want)
		}
	}
	r, err := registration.Rules{}.Registration(registration.Heartbeat{
		IP: "fd00::9", Server: "v", Service: "s", PID: "1", RTMP: []string{"1935"}, RTC: []string{"8000", "tcp://[::]:8000"},
	})
	if want := "[fd00::9]:1935 udp://[fd00::9]:8000 tcp://[fd00::9]:8000"; err != nil ||
		r.Origin.Endpoints.RTMP[0]+" "+strings.Join(r.Origin.Endpoints.RTC, " ") != want {
		t.Errorf("origin on IPv6 = %v, %v; want %s", r.Origin.Endpoints, err, want)
	}
}

func TestBadRegistrationsGetOneClearError(t *testing.T) {
	a := start(t, nil)
	const identity = `"ip":"10.0.0.5","server":"v","service":"s","pid":"1"`
	for body, want := range map[string]string{
		`{}`:                                     "field ip is missing",
		`null`:                                   "field ip is missing",
		`[]`:                                     "body",
		`"x"`:                                    "body",
		`not json`:                               "body",
		`{` + identity + `} trailing`:            "body",
		`{"ip":1}`:                               "field ip is a number; want a string",
		`{"ip":"10.0.0.5","server":["v"]}`:       "field server is an array; want a string",
		`{` + identity + `,"rtmp":"1935"}`:       "field rtmp is a string; want a list of strings",
		`{` + identity + `,"rtmp":[1935]}`:       "want a string",
		`{` + identity + `,"rtmp":{"a":1}}`:      "field rtmp is an object",
		`{` + identity + `}`:                     "heartbeat { ports on; }",
		`{` + identity + `,"rtmp":[]}`:           "field rtmp is missing",
		`{"server":"v","rtmp":["1935"]}`:         "field ip is missing",
		heartbeat("v", "1", "10.0.0.5", "x"):     "field rtmp has no port",
		heartbeat("v", "1", "10.0.0.5", "0"):     "field rtmp has no port",
		heartbeat("v", "1", "10.0.0.5", "65536"): "field rtmp has no port",
		heartbeat("v", "1", "10.0.0.5", "::1"):   "field rtmp has no port",
		heartbeat("v", "1", "10.0.0.5", "http://10.0.0.5:80"):                      "neither tcp nor udp",
		heartbeat("v", "1", "10.0.0.5", "udp://10.0.0.5:80"):                       "not served over UDP",
		heartbeat(strings.Repeat("v", 300), "1", "10.0.0.5", "1935"):               "field server is too long",
		`{` + identity + `,"rtmp":["1"` + strings.Repeat(`,"1"`, 40) + `]}`:        "more than 32 endpoints",
		`{` + identity + `,"rtmp":["1"],"x":"` + strings.Repeat("x", 70000) + `"}`: "64 KB",
	} {
		status, text := a.register(body, "10.0.0.9")
		if status < 400 || status >= 500 || !strings.Contains(text, want) {
			t.Errorf("%.90s: %d %q; want a refusal with %q", body, status, text, want)
		}
	}
	if status, text := a.register(`{"ip":"10.0.0.5","server":"a\u0007","service":"s","pid":"1","rtmp":["1"]}`, "10.0.0.9"); status != 400 ||
		!strings.Contains(text, "control characters") {
		t.Errorf("a control character in the id = %d %q; want it refused", status, text)
	}
	if n := len(a.balancer.Origins()); n != 0 {
		t.Errorf("%d origins were registered; want none", n)
	}
}

// SRS ignores the response, so the operator needs the log.
func TestRefusedRegistrationsAreLoggedAtALimitedRate(t *testing.T) {
	var log bytes.Buffer
	a := start(t, func(c *admin.Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
	for range 200 {
		a.register(`{}`, "10.0.0.5")
	}
	lines := strings.Count(log.String(), "registration refused")
	if lines == 0 || lines > 30 || !strings.Contains(log.String(), "10.0.0.5:5000") || !strings.Contains(log.String(), "field ip is missing") {
		t.Errorf("%d lines, log = %.500s; want a few, with client and reason", lines, log.String())
	}
}

func TestUnknownFieldsAndNumericPIDAreAccepted(t *testing.T) {
	a := start(t, nil)
	status, text := a.register(`{"ip":"10.0.0.5","server":"v","service":"s","pid":22366,"rtmp":["1935"],"later":{"a":[1,null]},"summaries":"odd"}`, "10.0.0.5")
	if status != 200 {
		t.Fatalf("register = %d %s", status, text)
	}
	if o, _ := a.balancer.Origin("v"); o.Incarnation.PID != "22366" || o.Load != nil {
		t.Errorf("origin = %+v; want pid 22366 and no load", o)
	}
	a.register(`{"ip":"10.0.0.5","server":"v","service":"s","pid":"22366","rtmp":["1935"],"summaries":{"data":{"system":{"cpu_percent":0.25,"conn_srs":7}}}}`, "10.0.0.5")
	if o, _ := a.balancer.Origin("v"); o.Load == nil || o.Load.CPUPercent != 25 || o.Load.Connections != 7 {
		t.Errorf("load = %+v; want 25 percent and 7 connections", o.Load)
	}
}

func TestOriginAddressRules(t *testing.T) {
	a := start(t, func(c *admin.Config) {
		c.Origins.Own = append(c.Origins.Own, netip.MustParseAddrPort("[::]:18080"), netip.MustParseAddrPort("127.0.0.1:12025"))
		c.Origins.OwnNames = []string{"peer1", "10.9.9.9"}
		c.Origins.Overrides = map[string]registration.Override{"named": {Address: "media.internal"}, "loop": {Address: "Peer1."}, "local": {Address: "localhost"}}
	})
	for _, test := range []struct {
		name, server, ip, rtmp, want string // empty want: accepted
	}{
		{"a private network", "v", "10.0.0.5", "1935", ""},
		{"the caller's own address", "v", "203.0.113.9", "1935", ""},
		{"the caller's own, mapped", "w", "::ffff:203.0.113.9", "1935", ""},
		{"elsewhere", "x", "8.8.8.8", "1935", "origin-allow"},
		{"elsewhere by its endpoint", "x", "10.0.0.5", "8.8.8.8:1935", "origin-allow"},
		{"link-local", "x", "169.254.7.7", "1935", "not a valid origin address"},
		{"link-local, mapped", "x", "::ffff:169.254.7.7", "1935", "not a valid origin address"},
		{"link-local IPv6", "x", "fe80::1", "1935", "not a valid origin address"},
		{"a zone", "x", "fe80::1%eth0", "1935", "not a valid origin address"},
		{"multicast", "x", "224.0.0.1", "1935", "not a valid origin address"},
		{"multicast IPv6", "x", "ff02::1", "1935", "not a valid origin address"},
		{"unspecified", "x", "0.0.0.0", "1935", "not a valid origin address"},
		{"unspecified IPv6", "x", "::", "1935", "not a valid origin address"},
		{"broadcast", "x", "255.255.255.255", "1935", "not a valid origin address"},
		{"a name", "x", "example.com", "1935", "not an IP address"},
		{"a name by its endpoint", "x", "10.0.0.5", "example.com:1935", "not an IP address"},
		{"an old form of a number", "x", "127.1", "1935", "not an IP address"},
		{"a name from the configuration", "named", "172.17.0.2", "1935", ""},
		{"a name from another's entry", "x", "media.internal", "1935", "not an IP address"},
		{"own listener", "x", "127.0.0.1", "11935", "own listener"},
		{"own listener, another loopback", "x", "127.0.0.9", "11935", "own listener"},
		{"own listener, mapped", "x", "::ffff:127.0.0.1", "11935", "own listener"},
		{"own listener, IPv6", "x", "::1", "11935", "own listener"},
		{"own listener on IPv6, by IPv4", "x", "127.0.0.1", "18080", "own listener"},
		{"own listener of one address", "x", "127.0.0.1", "12025", "own listener"},
		{"own listener of one address, mapped", "x", "::ffff:127.0.0.1", "12025", "own listener"},
		{"own listener by an endpoint", "x", "10.0.0.5", "[::ffff:127.0.0.1]:11935", "own listener"},
		{"own address as others know it", "x", "10.9.9.9", "11935", "own listener"},
		{"own name from the configuration", "loop", "10.0.0.5", "11935", "own listener"},
		{"localhost from the configuration", "local", "10.0.0.5", "12025", "own listener"},
		{"only the loopback of another host", "x", "10.0.0.5", "127.0.0.1:1935", "only on loopback"},
		{"another port of this host", "y", "127.0.0.1", "1935", ""},
	} {
		body := fmt.Sprintf(`{"ip":%q,"server":%q,"service":"s","pid":"1","rtmp":[%q]}`, test.ip, test.server, test.rtmp)
		caller := "203.0.113.9"
		if addr, _ := netip.ParseAddr(test.ip); addr.IsLoopback() { // from another host, it would mean that host
			caller = "127.0.0.1"
		}
		status, text := a.register(body, caller)
		if (test.want == "" && status != 200) || (test.want != "" && (status < 400 || !strings.Contains(text, test.want))) {
			t.Errorf("%s: %d %q; want %q", test.name, status, text, test.want)
		}
		a.removeAll(t)
	}
}

func (a api) removeAll(t *testing.T) {
	t.Helper()
	for _, o := range a.balancer.Origins() {
		if err := a.balancer.Remove(t.Context(), o.ID); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAddressOverrideReplacesTheInnerAddress(t *testing.T) {
	a := start(t, func(c *admin.Config) {
		c.Origins.Overrides = map[string]registration.Override{"d": {Address: "192.168.1.7"}} // by device id
	})
	status, text := a.register(heartbeat("v", "1", "172.17.0.2", "172.17.0.2:1935"), "203.0.113.9")
	o, _ := a.balancer.Origin("v")
	if status != 200 || o.IP != "192.168.1.7" || o.Endpoints.RTMP[0] != "192.168.1.7:1935" || o.Endpoints.HTTP[0] != "192.168.1.7:8080" {
		t.Errorf("register = %d %s: %+v; want it at 192.168.1.7", status, text, o)
	}
}

func TestALiveOriginIsNotTakenOverFromElsewhere(t *testing.T) {
	const natAddr, stranger, ip = "203.0.113.5", "203.0.113.66", "10.0.0.5" // the origin is behind NAT
	var ended atomic.Bool                                                   // the first run
	probe := func(context.Context, lb.Origin) error {
		if ended.Load() {
			return context.DeadlineExceeded
		}
		return nil
	}
	a := startWith(t, probe, func(c *admin.Config) { c.Access.Token = "operator" })
	beat := func(pid, port string) string { return heartbeat("v", pid, ip, port) }
	for _, step := range []struct {
		name, body, from string
		header           []string
		want             int
	}{
		{"the first", beat("1", "1935"), natAddr, nil, 200},
		{"another run from elsewhere", beat("2", "1936"), stranger, nil, 409},
		{"the same run with other endpoints from elsewhere", beat("1", "1936"), stranger, nil, 409},
		{"a repetition from elsewhere", beat("1", "1935"), stranger, nil, 200},
		{"which gives no right to more", beat("2", "1936"), stranger, nil, 409},
		{"another run from where the first came from", beat("2", "1936"), natAddr, nil, 200},
		{"from the origin's IP", beat("3", "1937"), ip, nil, 200},
		{"from elsewhere with the token", beat("4", "1938"), stranger, []string{"Authorization", "Bearer operator"}, 200},
	} {
		if step.body == beat("2", "1936") && step.from == natAddr {
			ended.Store(true)
		}
		if status, reply := a.call("POST", registerPath, step.body, step.from, step.header...); status != step.want {
			t.Errorf("%s: %d %v; want %d", step.name, status, reply, step.want)
		}
	}
}

// This process never saw the origin's source address, and the new incarnation answers the probes
// for the old one.
func TestAnOriginBehindNATComesBackAfterAWhile(t *testing.T) {
	const natAddr, ip = "203.0.113.5", "10.0.0.5"
	synctest.Test(t, func(t *testing.T) {
		a := start(t, nil)
		var beat registration.Heartbeat
		if err := json.Unmarshal([]byte(heartbeat("v", "1", ip, "1935")), &beat); err != nil {
			t.Fatal(err)
		}
		before, err := registration.Rules{}.Registration(beat)
		if err == nil {
			err = a.balancer.Register(t.Context(), before)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			name, body string
			after      time.Duration
			want       int
		}{
			{"at once", heartbeat("v", "2", ip, "1935"), 0, 409},
			{"a little later", heartbeat("v", "2", ip, "1935"), 29 * time.Second, 409},
			{"with another port", heartbeat("v", "2", ip, "1936"), 2 * time.Second, 409},
			{"when the old run is silent", heartbeat("v", "2", ip, "1935"), 0, 200},
			{"again", heartbeat("v", "2", ip, "1935"), 9 * time.Second, 200},
			{"with another port then", heartbeat("v", "2", ip, "1936"), 0, 409},
		} {
			time.Sleep(step.after)
			if status, text := a.register(step.body, natAddr); status != step.want {
				t.Errorf("%s: %d %s; want %d", step.name, status, text, step.want)
			}
		}
	})
}

// unsynced is a balancer that learns of other peers' heartbeats only from SyncHeartbeats.
type unsynced struct {
	lb.Balancer

	err    error // of SyncHeartbeats
	synced time.Time
}

func (u *unsynced) SyncHeartbeats(context.Context) error {
	if u.err == nil {
		u.synced = time.Now()
	}
	return u.err
}

func (u *unsynced) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	o, ok := u.Balancer.Origin(id)
	o.LastSeen = u.synced
	return o, ok
}

func (u *unsynced) Origins() []lb.OriginStatus {
	o, _ := u.Origin("v")
	return []lb.OriginStatus{o}
}

func TestHeartbeatsAtOtherPeersCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		backend := &unsynced{}
		a := start(t, func(c *admin.Config) { backend.Balancer, c.Balancer = c.Balancer, backend })
		if status, text := a.register(heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5"); status != http.StatusOK {
			t.Fatalf("register = %d %s", status, text)
		}
		for _, path := range []string{"/api/v1/origins", "/api/v1/origins/v"} {
			time.Sleep(time.Minute)
			_, body := a.call(http.MethodGet, path, "", "127.0.0.1")
			if text, _ := json.Marshal(body); !strings.Contains(string(text), `"last_seen":"`+time.Now().Format(time.RFC3339)) {
				t.Errorf("GET %s = %s; want a heartbeat of now", path, text)
			}
		}
		for _, backend.err = range []error{nil, lb.ErrUndecided} {
			time.Sleep(time.Minute)
			if status, text := a.register(heartbeat("v", "2", "10.0.0.5", "1935"), "203.0.113.5"); status != http.StatusConflict {
				t.Errorf("SyncHeartbeats = %v: a takeover got %d %s; want it refused", backend.err, status, text)
			}
		}
	})
}

func TestAStaticOriginIsNotTakenOver(t *testing.T) {
	a := start(t, nil)
	r, err := registration.Rules{}.Static(registration.Heartbeat{Server: "v", Service: "static", PID: "0", RTMP: []string{"10.0.0.5:1935"}})
	if err != nil || r.Origin.IP != "10.0.0.5" {
		t.Fatalf("Static = %+v, %v; want the IP of its endpoint", r, err)
	}
	if err := a.balancer.Register(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	if status, text := a.register(heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5"); status != http.StatusConflict || !strings.Contains(text, "static") {
		t.Errorf("register = %d %s; want it refused: the origin is static", status, text)
	}
}

func TestAStaticOriginNeedsAnAddressWhereAnEndpointHasNone(t *testing.T) {
	b := registration.Heartbeat{Server: "v", RTMP: []string{"media:1935"}, HTTP: []string{"8080"}}
	if _, err := (registration.Rules{}).Static(b); err == nil || !strings.Contains(err.Error(), "field http has no host") {
		t.Errorf("Static = %v; want an error that names the endpoint", err)
	}
	b.IP = "10.0.0.5"
	if r, err := (registration.Rules{}).Static(b); err != nil || r.Origin.Endpoints.HTTP[0] != "10.0.0.5:8080" || r.Origin.Endpoints.RTMP[0] != "media:1935" {
		t.Errorf("Static = %+v, %v", r.Origin.Endpoints, err)
	}
}

// SRS's timer loop waits for the answer.
func TestAHangingProbeDoesNotHoldUpTheAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := startWith(t, func(ctx context.Context, _ lb.Origin) error {
			<-ctx.Done()
			return ctx.Err()
		}, nil)
		a.register(heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.5")
		began := time.Now()
		if status, text := a.register(heartbeat("v", "2", "10.0.0.5", "1936"), "10.0.0.5"); status != 200 {
			t.Errorf("register = %d %s; want the new run in the place of one that hangs", status, text)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("the answer took %s; want it at once", took)
		}
	})
}

func TestTooManyOriginsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // the clock stands still, however slow the machine is
		a := start(t, nil)
		for i := range 10_000 {
			status, _ := a.register(heartbeat(fmt.Sprint("vid-", i), "1", "10.0.0.5", "1935"), "10.0.0.5")
			if status == http.StatusTooManyRequests {
				return
			}
		}
		t.Error("10,000 registrations at once from one address were all taken")
	})
}

func FuzzRegistration(f *testing.F) {
	f.Add(heartbeat("v", "1", "10.0.0.5", "tcp://:1935"))
	f.Add(`{"ip":"::1","server":"v","service":"s","pid":1,"rtmp":["[::1]:1935"],"summaries":{"cpu_percent":0.5}}`)
	f.Fuzz(func(t *testing.T, body string) {
		var beat registration.Heartbeat
		if json.Unmarshal([]byte(body), &beat) != nil {
			return
		}
		r, err := registration.Rules{}.Registration(beat)
		if err == nil && (r.Origin.ID == "" || len(r.Origin.Endpoints.RTMP) == 0) {
			t.Fatalf("taken without an id or RTMP: %+v", r)
		}
	})
}

func TestRefusedRegistrationsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := start(t, nil)
		require := func(want int) {
			t.Helper()
			_, body := a.call("GET", "/api/v1/registrations/refused", "", "127.0.0.1")
			if got := strings.Count(fmt.Sprint(body), "remedy:"); got != want {
				t.Errorf("%d refusals are listed; want %d", got, want)
			}
		}
		for i := range 150 {
			a.register(heartbeat("v", "1", "10.0.0.5", "no port"), fmt.Sprint("10.0.0.", i))
		}
		require(100)
		a.register(heartbeat("v", "1", "10.0.0.5", "1935"), "10.0.0.149")
		require(99)
		time.Sleep(2*time.Minute + time.Second)
		require(0)
	})
}

func TestTCPAndUDPPortsOfOneNumberDiffer(t *testing.T) {
	t.Parallel()
	endpoint := []string{"127.0.0.1:9000"}
	own := []netip.AddrPort{netip.MustParseAddrPort(endpoint[0])}
	overTCP := lb.Origin{Endpoints: lb.Endpoints{RTMP: endpoint}}
	overUDP := lb.Origin{Endpoints: lb.Endpoints{SRT: endpoint}}
	tcp := registration.Rules{Own: own}
	udp := registration.Rules{OwnUDP: own}
	if tcp.CheckNotSelf(overTCP) == nil || udp.CheckNotSelf(overUDP) == nil {
		t.Error("the peer's own port is accepted as an origin")
	}
	if err := errors.Join(tcp.CheckNotSelf(overUDP), udp.CheckNotSelf(overTCP)); err != nil {
		t.Error(err)
	}
}

// A restarted peer does not know that the heartbeats have come by loopback before.
func TestOriginOfThisHostRestartsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := start(t, nil)
		for pid, caller := range []string{"10.0.0.5", "127.0.0.1"} {
			if status, text := a.register(heartbeat("v", strconv.Itoa(pid+1), "10.0.0.5", "1935"), caller); status != http.StatusOK {
				t.Errorf("register from %s = %d %s", caller, status, text)
			}
		}
	})
}
