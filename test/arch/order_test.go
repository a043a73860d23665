package arch

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// folder is a folder of proxy, with all subfolders that have no row of their own.
type folder struct {
	name  string
	above []string // the folders directly below it
}

// contract is the package proxy itself.
const contract = "."

// proxyOrder lists the folders of proxy from the bottom up. A folder may import those that it is
// above, and all that they may import.
var proxyOrder = []folder{
	{"panics", nil},
	{"lru", nil},
	{"inet", nil},
	{"media", nil},
	{"meter", []string{"panics", "inet", "media"}},
	{"apiview", nil},
	{"gate/internal", []string{"apiview"}},
	{"gate/permits", []string{"gate/internal"}},
	{contract, []string{"meter", "lru", "gate/permits"}},
	{"ratelimit", []string{contract}},
	{"tracing", []string{contract}},
	{"transport", []string{"ratelimit", "tracing"}},
	{"origin", []string{"transport"}},
	{"gate/identify", []string{"origin"}},
	{"session", []string{"gate/identify"}},
	{"gate/show", []string{"session"}},
	{"gate/streamkey", []string{contract}},
	{"gate/owner", []string{"gate/identify"}},
	{"gate/hook", []string{"gate/show"}},
	{"gate/access", []string{"gate/hook", "gate/streamkey", "gate/owner"}},
	{"gate", []string{"gate/access"}},     // no protocol can make one
	{"session/routing", []string{"gate"}}, // its users know it as a proxy.Opener
	{"edge", []string{"gate/access"}},
	{"channel/channelview", []string{contract}},
	{"channel", []string{"edge", "channel/channelview"}},
	{"rtmp", []string{"edge"}},
	{"rtsp", []string{"edge"}},
	{"srt", []string{"edge"}},
	{"webrtc", []string{"edge"}},
	{"http/live", []string{"edge"}},
	{"http/hls/link", []string{"gate/access"}},
	{"http/hls/continuity", []string{"http/hls/link"}},
	{"http/hls/route", []string{"http/hls/link"}},
	{"http/hls/admit", []string{"http/hls/route", "http/hls/continuity", "edge"}},
	{"http/hls/store", []string{"http/hls/admit"}},
	{"http/hls/fetch", []string{"http/hls/store", "channel/channelview"}},
	{"http/hls", []string{"http/hls/fetch"}},
	{"http/httpstream", []string{"http/live", "http/hls"}},
	{"edgelink", []string{"gate/access"}},
	{"admin", []string{"edgelink", "channel/channelview"}},
	{"web", []string{"admin"}},
}

// rowOf returns the index in proxyOrder that covers a directory such as proxy/media/flv, or -1.
func rowOf(dir string) int {
	row := slices.IndexFunc(proxyOrder, func(f folder) bool { return path.Join("proxy", f.name) == dir })
	if row < 0 && strings.Count(dir, "/") > 1 {
		return rowOf(path.Dir(dir))
	}

	return row
}

// mayImport follows only rows that come earlier, so no table can allow a cycle.
func mayImport(from, to int) bool {
	if from < 0 || to < 0 {
		return false
	}

	return from == to || slices.ContainsFunc(proxyOrder[from].above, func(name string) bool {
		below := rowOf(path.Join("proxy", name))
		return below < from && mayImport(below, to)
	})
}

func againstOrder(f file, imported string) bool {
	dir := strings.TrimPrefix(imported, module+"/")
	return within(dir, "proxy") && !mayImport(rowOf(f.dir), rowOf(dir))
}

func TestOrderListsExactlyTheFoldersOfProxy(t *testing.T) {
	used := make(map[int]bool)
	for _, f := range sources(t) {
		if !within(f.dir, "proxy") || f.test() {
			continue
		}

		row := rowOf(f.dir)
		if row < 0 {
			t.Errorf("%s: give its folder a row in proxyOrder", f.name)
		}
		used[row] = true
	}

	for row, f := range proxyOrder {
		if !used[row] {
			t.Errorf("proxyOrder lists %s, which has no code", f.name)
		}
	}
}

func TestImportsAgainstTheOrderAreFound(t *testing.T) {
	for from, to := range map[string]string{
		"proxy":                  "proxy/session/sessions",
		"proxy/transport/listen": "proxy/gate/identify",
		"proxy/origin/discovery": "proxy/gate/identify",
		"proxy/origin/health":    "proxy/srt/wire",
		"proxy/session/routing":  "proxy/rtmp",
		"proxy/channel/control":  "proxy/admin",
		"proxy/web/player":       "proxy/http/hls",
		"proxy/unlisted":         "proxy",
	} {
		f := file{name: from + "/x.go", dir: from, imports: []string{module + "/" + to}}
		if len(violations([]file{f})) == 0 {
			t.Errorf("%s may import %s; want it refused", from, to)
		}
	}
}
