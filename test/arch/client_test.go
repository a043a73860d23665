package arch

import (
	"slices"
	"strings"
	"testing"
)

// TestClientStaysLight lists all that a user of the Go client compiles, beside the standard library.
func TestClientStaysLight(t *testing.T) {
	light := []string{
		"srsx/proxy/admin/client",
		"srsx/proxy/apiview", "srsx/proxy/channel/channelview", "srsx/proxy/media/mediaview", "srsx/proxy/session/quality/healthview",
		"srsx/lb", "srsx/lb/jobs", "srsx/fsm", "github.com/tidwall/btree", // the released types have lb.Stream
	}

	files := slices.DeleteFunc(sources(t), func(f file) bool { return f.test() || !slices.Contains(light, module+"/"+f.dir) })
	if !slices.ContainsFunc(files, func(f file) bool { return f.dir == "proxy/admin/client" }) {
		t.Fatal("the client is not in proxy/admin/client")
	}

	for _, f := range files {
		for _, imported := range f.imports {
			root, _, _ := strings.Cut(imported, "/")
			isStandard := root != module && !strings.Contains(root, ".")
			if !isStandard && !slices.Contains(light, imported) {
				t.Errorf("%s imports %s, so the Go client would too: move the shared type to a package of views", f.name, imported)
			}
		}
	}
}
