package adopt

import (
	"strings"
	"testing"

	"srsx/proxy/inet"
	"srsx/proxy/inet/hostnet"
)

// Any text gives an error, or a copy that can be read again and has moved its RTMP port.
func FuzzSRSConf(f *testing.F) {
	f.Add("listen 1935;\nvhost a { security { enabled on; allow play 10.0.0.0/8; } http_remux { enabled on; } }\nvhost b;\nhttp_server { enabled on; }")
	f.Add("listen '1935' [::]:1935; # a\nhttp_api { enabled on\nlisten 1; https { } } srt_server { enabled on; listen; } rtc_server { enabled on; tcp; }")
	f.Add(`rtmp { listen 1; } vhost "__defaultVhost__" { http_hooks { enabled on; on_play http://a/; } cluster { mode remote; origin a; } }`)

	peers, _ := inet.ParseNetworks("127.0.0.1")
	o := options{path: "srs.conf", hasFile: true, dir: f.TempDir(), originIP: hostnet.Loopback(), peers: peers, env: func(string) (string, bool) { return "", false }}

	f.Fuzz(func(t *testing.T, text string) {
		text = strings.ReplaceAll(text, "include", "pid") // it would read the files of this host

		p, err := planFor(o, &source{path: o.path, text: text + "\n"})
		if err != nil {
			return
		}

		report := p.report("", "")
		p.file = &source{path: o.path, text: p.file.whole()}

		root, err := parseSRS(p)
		want := p.atOrigin(p.originPorts[0])
		if err != nil || (root.get("listen").arg(0) != want && root.get("rtmp.listen").arg(0) != want) {
			t.Errorf("%v in the copy:\n%s\n%s", err, p.file.text, report)
		}
	})
}
