package identify_test

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

func vhosts(tb testing.TB, names ...string) identify.VHosts {
	tb.Helper()
	v, err := identify.NewVHosts(names...)
	if err != nil {
		tb.Fatal(err)
	}
	return v
}

func TestPublishAndPlayByTwoNamesIsOneStream(t *testing.T) {
	v := vhosts(t)
	publish, err := v.Identify(rtmp("rtmp://ingest.example.com:1935/live", "live", "cam?token=secret"))
	if err != nil {
		t.Fatal(err)
	}
	play, err := v.Identify(identify.HTTP{Host: "cdn.example.com", URL: &url.URL{Path: "/live/cam.flv", RawQuery: "token=other"}})
	if err != nil {
		t.Fatal(err)
	}
	if publish.Stream != play.Stream {
		t.Errorf("publish is %v, play is %v; want one stream", publish.Stream, play.Stream)
	}
	if publish.Query != "token=secret" || play.Query != "token=other" {
		t.Errorf("queries = %q and %q; want them kept", publish.Query, play.Query)
	}
}

// Only a configured vhost changes the key, in any spelling.
func TestOneKeyByEveryProtocolAndHost(t *testing.T) {
	v := vhosts(t, "own.example.com", "192.0.2.7")
	for vhost, hosts := range map[string][]string{
		lb.DefaultVHost: {
			"ingest.example.com", "INGEST.example.com", "cdn.example.com.", "localhost", "192.0.2.1", "[::1]", "[2001:db8::1]",
			lb.DefaultVHost, "sub.own.example.com", "own.example.com.evil",
		},
		"own.example.com": {"own.example.com", "OWN.Example.Com", "own.example.com."},
		"192.0.2.7":       {"192.0.2.7"},
	} {
		want := lb.Stream{VHost: vhost, App: "live", Name: "cam"}
		for _, host := range hosts {
			for _, port := range []string{"", ":80", ":1935"} {
				requireKey(t, v, host+port, "", want)
			}
			// Named as a parameter it wins over the host.
			for _, parameter := range []string{"vhost=" + host, "domain=" + host, "a=b&vhost=" + host + ":1935&c", "domain=x&vhost=" + host} {
				requireKey(t, v, "192.0.2.9:1935", parameter, want)
				requireKey(t, v, "own.example.com", parameter, want)
			}
		}
	}
}

// requireKey checks every way to spell a host and parameters.
func requireKey(t *testing.T, v identify.VHosts, host, parameters string, want lb.Stream) {
	t.Helper()
	mark := ""
	if parameters != "" {
		mark = "?"
	}
	check := func(how string, got identify.Target, err error) {
		t.Helper()
		if err != nil || got.Stream != want {
			t.Errorf("%s at %s with %q = %+v, %v; want %+v", how, host, parameters, got.Stream, err, want)
		}
	}
	for _, app := range []string{"live", "live/", "live/_definst_", "/live"} {
		got, err := v.Identify(rtmp("rtmp://"+host+"/"+app, app, "cam"+mark+parameters))
		check("RTMP, parameters of the name", got, err)
	}
	got, err := v.Identify(rtmp("rtmp://"+host+"/live"+mark+parameters, "live"+mark+parameters, "cam"))
	check("RTMP, parameters of the app", got, err)
	if parameters != "" { // without them the start of the name is ambiguous
		got, err = v.Identify(rtmp("rtmp://"+host+"/live?"+parameters+"/cam", "", ""))
		check("RTMP, name behind the parameters", got, err)
	}
	got, err = v.Identify(rtmp("rtmps://user:pw@"+host+"/live", "", "/cam"+mark+parameters))
	check("RTMPS with a user", got, err)
	got, err = v.Identify(identify.Parts{Host: host, Path: "live/cam", Query: parameters})
	check("names", got, err)
	for _, path := range []string{"/live/cam.flv", "/live/cam.m3u8", "/live/cam.TS", "//live//cam.mp3", "/live/_definst_/cam.aac"} {
		got, err = v.Identify(identify.HTTP{Host: host, URL: &url.URL{Path: path, RawQuery: parameters}})
		check(path, got, err)
	}
	if vhost, ok := strings.CutPrefix(parameters, "vhost="); ok {
		got, err = v.Identify(rtmp("rtmp://"+host+"/live...vhost..."+vhost, "", "cam"))
		check("RTMP, vhost in the app", got, err)
	}
}

func TestIdentifyRefusesInvalidNames(t *testing.T) {
	v := vhosts(t)
	for _, tc := range [][3]string{
		{"rtmp://h/live", "", ""},
		{"rtmp://h/live", "", "?k=v"},
		{"rtmp://h/live", "", "a\x00b"},
		{"rtmp://h/live", "", "a%00b"},
		{"rtmp://h/live", "", "a% 00b"},
		{"rtmp://h/% 2e%2 e", "", "s"},
		{"rtmp://h/live", "", "a\nb"},
		{"rtmp://h/live", "", "../s"},
		{"rtmp://h/%2e%2e", "", "s"},
		{"rtmp://h/live", "", strings.Repeat("n", 513)},
		{"rtmp://h/live", "", "s?" + strings.Repeat("n", 9000)},
		{"rtmp://h\r/live", "", "s"},
		{"", "", ""},
	} {
		if got, err := v.Identify(rtmp(tc[0], tc[1], tc[2])); !errors.Is(err, proxy.ErrStreamName) {
			t.Errorf("Identify(%.40q) = %+v, %v; want ErrStreamName", tc, got, err)
		}
	}
	for _, path := range []string{"", "/", "/s.flv", "/live/.flv", "/live/\x00.flv", "/live/../s.flv", "/live/..flv", "/live/...flv", "/a/b/.flv", "/a/b/ .flv", "/live/_definst_.flv", "/live/" + strings.Repeat("n", 600)} {
		if got, err := v.Identify(identify.HTTP{Host: "h", URL: &url.URL{Path: path}}); !errors.Is(err, proxy.ErrStreamName) {
			t.Errorf("Identify(%.40q) = %+v, %v; want ErrStreamName", path, got, err)
		}
	}
}

func TestVHostsRefuseInvalidHosts(t *testing.T) {
	for _, name := range []string{"", "a/b", "a b", "a?b", "a\x00"} {
		if _, err := identify.NewVHosts(name); err == nil {
			t.Errorf("NewVHosts(%q) succeeded", name)
		}
	}
}

func FuzzIdentify(f *testing.F) {
	f.Add("rtmp://own.example.com:1935/live?vhost=a", "live", "s?token=x")
	f.Add("rtmp://[::1]/a...vhost...own.example.com/_definst_", "", "mp4:b/c")
	f.Add("rtmp://h/app?k=v/stream", "app", "")
	f.Add("rtmp://h/app", "app", "100%2541")
	f.Add("://@", "%2F", "%00")
	f.Add("://@", "%2F", "%F0")
	f.Add("rtmp://h/app", "app", "% 000")
	f.Add("rtmp://h", "", strings.Repeat("n", 512)) // too long with the default app
	v := vhosts(f, "own.example.com")
	f.Fuzz(func(t *testing.T, tcURL, app, name string) {
		target, err := v.Identify(rtmp(tcURL, app, name))
		if err != nil {
			return
		}
		checkTarget(t, target)
		checkForms(t, v, target.Stream)
	})
}

func FuzzIdentifyHTTP(f *testing.F) {
	f.Add("own.example.com:8080", "/live/cam.1.FLV", "vhost=a&domain=b")
	f.Add("[::1]", "/a/b/_definst_/ s .m3u8", "?vhost=own.example.com")
	f.Add("OWN.example.com.", "/live/..flv", "a=%zz;b")
	v := vhosts(f, "own.example.com")
	f.Fuzz(func(t *testing.T, host, path, query string) {
		target, err := v.Identify(identify.HTTP{Host: host, URL: &url.URL{Path: path, RawQuery: query}})
		if err != nil {
			return
		}
		checkTarget(t, target)
		checkForms(t, v, target.Stream)
		if target.Query != query {
			t.Fatalf("query %q; want %q", target.Query, query)
		}
	})
}

// checkForms fails unless the canonical form of a key means the same key again,
// by every protocol.
func checkForms(t *testing.T, v identify.VHosts, s lb.Stream) {
	t.Helper()
	if strings.ContainsAny(s.App+s.Name, "?#") || strings.Contains(s.App, "...vhost...") || identify.TrimMediaExt(s.Name) != s.Name {
		return // not every protocol can write it
	}
	if folder, _, nested := strings.Cut(s.App, "/"); nested && v.Of(folder) == folder {
		return // HTTP reads a vhost there
	}
	app := s.App
	file := "/" + s.App + "/" + s.Name
	for form, parse := range map[string]func() (identify.Target, error){
		"names": func() (identify.Target, error) {
			return v.Identify(identify.Parts{Host: s.VHost, Path: s.App + "/" + s.Name, Query: ""})
		},
		"RTMP": func() (identify.Target, error) {
			return v.Identify(rtmp("rtmp://"+s.VHost+"/"+app, "", s.Name))
		},
		"RTMP app": func() (identify.Target, error) { return v.Identify(rtmp("rtmp://"+s.VHost, app, s.Name)) },
		"HTTP": func() (identify.Target, error) {
			return v.Identify(identify.HTTP{Host: s.VHost, URL: rawURL(file + ".flv")})
		},
		"HTTP, another spelling of the host": func() (identify.Target, error) {
			return v.Identify(identify.HTTP{Host: strings.ToUpper(s.VHost) + ".:1935", URL: rawURL(file + ".TS")})
		},
		"HTTP, vhost as a parameter": func() (identify.Target, error) {
			return v.Identify(identify.HTTP{Host: "h", URL: rawURL(file + ".m3u8?vhost=" + s.VHost)})
		},
	} {
		again, err := parse()
		if err != nil && strings.HasPrefix(form, "HTTP") && identify.Unescape(file) != file {
			continue // HTTP also refuses a path that names no stream once it is decoded
		}
		if err != nil || again.Stream != s {
			t.Fatalf("%s: canonical form of %+v is %+v, %v", form, s, again.Stream, err)
		}
	}
}

// checkTarget fails unless the key is one that the API can show and read back.
func checkTarget(t *testing.T, target identify.Target) {
	t.Helper()
	s := target.Stream
	if s.App == "" || s.Name == "" || strings.Contains(s.Name, "/") || len(s.App)+len(s.Name) > 3*512 {
		t.Fatalf("stream %+v", s)
	}
	if strings.ContainsFunc(s.App+s.Name+target.Host+target.Query, func(r rune) bool { return r < 0x20 }) {
		t.Fatalf("control byte in %+v", target)
	}
	back, err := lb.ParseStream(s.String())
	if err != nil || back != s {
		t.Fatalf("ParseStream(%q) = %+v, %v; want %+v", s.String(), back, err, s)
	}
}
