package main

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"srsx/cluster/redislog"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/test/kit/agenttest"
)

// contract is every setting that users may rely on: flag, environment, default.
func contract() [][3]string {
	return [][3]string{
		{"lb", "PROXY_LOAD_BALANCER_TYPE", "memory"},
		{"rtmp", "PROXY_RTMP_SERVER", "11935"},
		{"http", "PROXY_HTTP_SERVER", "18080"},
		{"api", "PROXY_HTTP_API", "11985"},
		{"rtc", "PROXY_WEBRTC_SERVER", "18000"},
		{"srt", "PROXY_SRT_SERVER", "20080"},
		{"system-api", "PROXY_SYSTEM_API", "12025"},
		{"cluster", "PROXY_CLUSTER", "12026"},
		{"gossip", "PROXY_GOSSIP", "12027"},
		{"node", "PROXY_NODE", ""},
		{"advertise", "PROXY_ADVERTISE", ""},
		{"data-dir", "PROXY_DATA_DIR", ""},
		{"join", "PROXY_JOIN", ""},
		{"retry-join", "PROXY_RETRY_JOIN", ""},
		{"bootstrap-expect", "PROXY_BOOTSTRAP_EXPECT", "0"},
		{"non-voter", "PROXY_NON_VOTER", "false"},
		{"encrypt", "PROXY_ENCRYPT", ""},
		{"cluster-name", "PROXY_CLUSTER_NAME", "srsx"},
		{"origin-allow", "PROXY_ORIGIN_ALLOW", "127.0.0.0/8,::1,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7"},
		{"trusted", "PROXY_TRUSTED", ""},
		{"token", "PROXY_TOKEN", ""},
		{"register-token", "PROXY_REGISTER_TOKEN", ""},
		{"ready-grace", "PROXY_READY_GRACE", "15s"},
		{"check", "", ""},
		{"origin-ttl", "PROXY_ORIGIN_SERVER_TTL", "30s"},
		{"static", "PROXY_STATIC_FILES", ""},
		{"place-timeout", "PROXY_PLACE_TIMEOUT", "5s"},
		{"relay-tick", "PROXY_RELAY_TICK", "5ms"},
		{"role", "PROXY_ROLE", "proxy"},
		{"upstream", "PROXY_UPSTREAM", ""},
		{"upstream-query", "PROXY_UPSTREAM_QUERY", ""},
		{"edge-merge", "PROXY_EDGE_MERGE", "63ms"},
		{"redis-host", "PROXY_REDIS_HOST", "127.0.0.1"},
		{"redis-port", "PROXY_REDIS_PORT", "6379"},
		{"redis-password", "PROXY_REDIS_PASSWORD", ""},
		{"redis-db", "PROXY_REDIS_DB", "0"},
		{"redis-url", "PROXY_REDIS_URL", ""},
		{"", "PROXY_GRACE_QUIT_TIMEOUT", "20s"},
		{"", "PROXY_FORCE_QUIT_TIMEOUT", "30s"},
		{"", "PROXY_DEFAULT_BACKEND_ENABLED", ""},
		{"", "PROXY_DEFAULT_BACKEND_IP", ""},
		{"", "PROXY_DEFAULT_BACKEND_RTMP", ""},
		{"", "PROXY_DEFAULT_BACKEND_HTTP", ""},
		{"", "PROXY_DEFAULT_BACKEND_API", ""},
		{"", "PROXY_DEFAULT_BACKEND_RTC", ""},
		{"", "PROXY_DEFAULT_BACKEND_SRT", ""},
		{"", "PROXY_HTTP_API_AUTH_ENABLED", ""},
		{"", "PROXY_HTTP_API_AUTH_TYPE", ""},
		{"", "PROXY_HTTP_API_AUTH_TOKEN", ""},
		{"", "GO_PPROF", ""},
	}
}

func TestDocumentedSettingsAreAccepted(t *testing.T) {
	t.Chdir(t.TempDir()) // the default -data-dir must be writable
	known := make(map[[3]string]bool)
	for _, s := range config.Settings[config.Config]() {
		known[[3]string{s.Flag, s.Env, s.Default}] = true
	}
	for _, want := range contract() {
		if !known[want] {
			t.Errorf("no setting with flag %q, environment %q and default %q", want[0], want[1], want[2])
			continue
		}
		flag := want[0]
		env := want[1]
		fallback := want[2]
		if fallback == "" {
			continue
		}
		if code, _, errs := agenttest.RunEnv(map[string]string{env: fallback}, "agent", "-check"); code != command.ExitOK {
			t.Errorf("%s=%s: %d %s", env, fallback, code, errs)
		}
		if flag == "" {
			continue
		}
		file := agenttest.WriteFile(t, flag+": "+`"`+fallback+`"`+"\n")
		for _, args := range [][]string{{"-" + flag + "=" + fallback}, {"--" + flag + "=" + fallback}, {"-config", file}} {
			if code, out, errs := agenttest.Run(append([]string{"agent", "-check"}, args...)...); code != command.ExitOK || errs != "" || strings.Count(out, "\n") != 1 {
				t.Errorf("agent -check %v = %d, %s%s", args, code, out, errs)
			}
		}
	}
}

func TestPrecedenceOfSources(t *testing.T) {
	t.Chdir(t.TempDir())
	path := agenttest.WriteFile(t, "node: from-file\norigin-ttl: 4s\nrtmp: 4\nhttp: off\nready-grace: 0\nplace-timeout: 4s\n")
	dotenv := "# a comment\n\nPROXY_ORIGIN_SERVER_TTL=3s\nexport PROXY_RTMP_SERVER=\"3\"\nPROXY_NODE='from-dotenv'\nPROXY_PLACE_TIMEOUT=\n"
	if err := os.WriteFile(".env", []byte(dotenv), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Source{
		Flags: map[string]string{"rtmp": "1"},
		Env:   agenttest.Env(map[string]string{"PROXY_RTMP_SERVER": "2", "PROXY_ORIGIN_SERVER_TTL": "2s", "PROXY_ADVERTISE": "from-env"}),
		File:  path,
	}.Load()
	if err != nil {
		t.Fatal(err)
	}
	for _, check := range []struct {
		what      string
		got, want any
	}{
		{"flag before environment", c.RTMP.First(), ":1"},
		{"environment before .env", c.OriginTTL, 2 * time.Second},
		{"environment before default", c.Advertise, "from-env"},
		{".env before file", c.Node, "from-dotenv"},
		{"file before default", c.HTTP.First(), ""},
		{"a bare zero", c.ReadyGrace, time.Duration(0)},
		{"an empty variable is unset", c.PlaceTimeout, 4 * time.Second},
		{"default", c.SystemAPI, ":12025"},
	} {
		if check.got != check.want {
			t.Errorf("%s: %v; want %v", check.what, check.got, check.want)
		}
	}
}

func TestRedisSettingsFromEnvironment(t *testing.T) {
	t.Parallel()
	c, err := config.Source{Env: agenttest.Env(map[string]string{
		"PROXY_LOAD_BALANCER_TYPE": "redis", "PROXY_REDIS_HOST": "10.0.0.9", "PROXY_REDIS_PORT": "7", "PROXY_REDIS_PASSWORD": "p", "PROXY_REDIS_DB": "3",
	})}.Load()
	if want := redislog.At("10.0.0.9:7", "p", 3); err != nil || !reflect.DeepEqual(c.RedisServer, want) {
		t.Errorf("Redis = %+v, %v; want %+v", c.RedisServer, err, want)
	}
}

func TestAnEmptyListenerIsOff(t *testing.T) {
	t.Parallel()
	c, err := config.Source{
		Flags: map[string]string{"rtmp": ""}, Env: agenttest.Env(map[string]string{"PROXY_HTTP_SERVER": ""}),
		File: agenttest.WriteFile(t, "api:\nsystem-api: \"off\"\n"),
	}.Load()
	if err != nil || len(c.RTMP)+len(c.HTTP)+len(c.API)+len(c.SystemAPI) != 0 {
		t.Errorf("listeners = %q %q %q %q, %v; want them all off", c.RTMP, c.HTTP, c.API, c.SystemAPI, err)
	}
}

func TestFileSections(t *testing.T) {
	t.Parallel()
	c, err := config.Source{Env: agenttest.NoEnv, File: agenttest.WriteFile(t, `
vhosts: [one.example, two.example]
trusted: [10.0.0.0/8, "::1"]
token: 0123
rules:
  - {match: "*/live/*", pool: big, backup: small}
origins:
  - id: named
    rtmp: ["media.internal:1935"]
    http: ["10.0.0.5:8080"]
    weight: 50
    max_streams: 7
    labels: [big, fast]
  - {id: inner, address: 10.0.0.7, labels: [small]}
limits: {origins: 5, sessions: -1, placement_rate: 2.5}
`)}.Load()
	if err != nil {
		t.Fatal(err)
	}
	list := c.StaticOrigins
	if len(list) != 1 {
		t.Fatalf("static origins = %v; want one", list)
	}
	o := list[0].Origin
	if !o.Static || o.IP != "media.internal" || o.Endpoints.RTMP[0] != "media.internal:1935" || o.Weight != 50 || o.MaxStreams != 7 ||
		!reflect.DeepEqual(o.Labels, []string{"big", "fast"}) {
		t.Errorf("static origin = %+v", o)
	}
	if over := c.Overrides()["inner"]; over.Address != "10.0.0.7" {
		t.Errorf("override = %+v", over)
	}
	if p := c.Policy(); len(p.Rules) != 1 || p.Rules[0].Backup != "small" {
		t.Errorf("policy = %+v", p)
	}
	if l := c.Limits; l.State().Origins != 5 || l.State().Placements != 2_000_000 || l.Clients().Sessions != -1 || l.PlacementRate != 2.5 {
		t.Errorf("limits = %+v", l)
	}
	if c.Token != "0123" || len(c.Trusted) != 2 || len(c.VHosts) != 2 {
		t.Errorf("token %q, trusted %v, vhosts %v", c.Token, c.Trusted, c.VHosts)
	}
}

func TestUpstreamsUseDefaultPorts(t *testing.T) {
	t.Parallel()
	c, err := config.Source{Flags: map[string]string{"role": "edge", "upstream": "10.0.0.1,proxy.example.com"}, Env: agenttest.NoEnv}.Load()
	if err != nil {
		t.Fatal(err)
	}
	list := c.StaticOrigins
	if len(list) != 2 {
		t.Fatalf("upstreams = %v; want two", list)
	}
	for i, host := range []string{"10.0.0.1", "proxy.example.com"} {
		for protocol, port := range map[lb.Protocol]string{lb.RTMP: c.RTMP.First(), lb.HTTP: c.HTTP.First(), lb.API: c.API.First(), lb.RTC: c.RTC, lb.SRT: c.SRT} {
			if at := list[i].Origin.Endpoints.Of(protocol); len(at) != 1 || !strings.HasSuffix(at[0], host+port) {
				t.Errorf("%s of %s is at %v; want %s", protocol, host, at, host+port)
			}
		}
	}
}

func TestClusterTLSPathsMayContainSpaces(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"tls-ca": "my ca.pem", "tls-cert": "a.pem", "tls-key": "b.pem"}
	if _, err := (config.Source{Flags: flags, Env: agenttest.NoEnv}).Load(); err != nil {
		t.Error(err)
	}
}
