// Package arch checks the layout of the repository: imports, style and documentation links.
//
//	cmd -> proxy -> lb -> fsm
//	cmd -> cluster -> fsm
//
// It parses the sources itself. A test that ran the go tool would be cached and miss a new import.
package arch

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "srsx"

// file is one source file and what it imports.
type file struct {
	name    string // slash separated, from the root of the module
	dir     string
	imports []string
}

func (f file) test() bool { return strings.HasSuffix(f.name, "_test.go") || helper(f.dir) }

// helper reports whether a package exists for tests only.
func helper(dir string) bool { return within(dir, "test") }

func within(dir, root string) bool { return dir == root || strings.HasPrefix(dir, root+"/") }

// rule says what files below from, tests aside, must not import.
type rule struct {
	from   string
	except []string // folders below from that the rule leaves out
	deny   func(f file, imported string) bool
	why    string
}

func denies(targets ...string) func(file, string) bool {
	return func(_ file, imported string) bool {
		for _, target := range targets {
			if within(imported, target) {
				return true
			}
		}
		return false
	}
}

func rules() []rule {
	return []rule{
		{from: "fsm", deny: impure, why: "fsm is pure: it imports nothing of ours and nothing that does I/O"},
		{from: "cluster", deny: isAboveCluster, why: "cluster knows only fsm, and the jobs"},
		{from: "lb", deny: denies("srsx/cluster", "srsx/proxy"), why: "lb knows only fsm"},
		{from: "proxy", deny: denies("srsx/cluster", "srsx/fsm"), why: "the proxy knows only lb"},
		{from: "proxy", deny: isBackend, why: "the proxy knows the Balancer, its group and its jobs, not a backend"},
		{from: "proxy", deny: againstOrder, why: "a folder of proxy imports only those below it in proxyOrder"},
		{from: "proxy/media", deny: doesIO, why: "a format works on bytes, so that every protocol can use it and its tests need no socket"},
		{from: "proxy/media", deny: outsideMedia, why: "a format knows nothing of connections, sessions or origins"},
		{from: "proxy/session/failover", deny: doesIO, why: "the change of origins takes events and returns actions, so that tests can generate any order of them"},
		{from: "proxy/session/recovery", deny: doesIO, why: "a recovery is decided from one snapshot, so that a reader and a table can check it"},
		{from: ".", except: []string{"cluster"}, deny: denies("github.com/hashicorp/raft", "github.com/hashicorp/memberlist"), why: "consensus belongs to cluster"},
		{from: ".", except: []string{"cmd"}, deny: denies("srsx/cmd"), why: "nothing imports cmd"},
		{from: ".", deny: forTests, why: "the product does not import its tests"},
	}
}

// impure reports whether a package is missing from the list of those that fsm may import.
func impure(_ file, imported string) bool {
	pure := []string{
		"bytes", "cmp", "errors", "fmt", "io", "iter", "maps", "net/netip", "net/url", "regexp", "slices",
		"sort", "strconv", "strings", "sync", "time", "unique", "github.com/tidwall/btree",
	}
	if slices.Contains(pure, imported) {
		return false
	}
	return !within(imported, "encoding") && !within(imported, "hash") && !within(imported, "unicode")
}

// doesIO reports whether a package opens sockets or files.
func doesIO(f file, imported string) bool {
	onlyParses := imported == "net/netip" || imported == "net/url"
	return !onlyParses && denies("net", "os", "syscall", "crypto/tls", "golang.org/x/sys")(f, imported)
}

func outsideMedia(_ file, imported string) bool {
	return within(imported, module) && !within(imported, "srsx/proxy/media")
}

func isAboveCluster(f file, imported string) bool {
	return imported != "srsx/lb/jobs" && denies("srsx/lb", "srsx/proxy")(f, imported)
}

func isBackend(f file, imported string) bool {
	return strings.HasPrefix(imported, "srsx/lb/") && !denies("srsx/lb/group", "srsx/lb/jobs")(f, imported)
}

func forTests(_ file, imported string) bool {
	dir, ours := strings.CutPrefix(imported, module+"/")
	return within(imported, "testing") || (ours && helper(dir))
}

func (r rule) covers(f file) bool {
	if f.test() || (r.from != "." && !within(f.dir, r.from)) {
		return false
	}
	for _, e := range r.except {
		if within(f.dir, e) {
			return false
		}
	}
	return true
}

func violations(files []file) []string {
	var found []string
	for _, r := range rules() {
		for _, f := range files {
			if !r.covers(f) {
				continue
			}
			for _, imported := range f.imports {
				if r.deny(f, imported) && imported != module+"/"+f.dir {
					found = append(found, f.name+" imports "+imported+": "+r.why)
				}
			}
		}
	}
	return found
}

func sources(t *testing.T) []file {
	t.Helper()
	root := filepath.Join("..", "..")
	var files []file
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, _ := filepath.Rel(root, p)
		name = filepath.ToSlash(name)
		if d.IsDir() {
			if name != "." && strings.HasPrefix(path.Base(name), ".") {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, ".go") {
			return nil
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), p, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		f := file{name: name, dir: path.Dir(name)}
		for _, spec := range parsed.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			f.imports = append(f.imports, imported)
		}
		files = append(files, f)
		return nil
	})
	if err != nil {
		t.Fatalf("read sources: %v", err)
	}
	return files
}

func TestImportsRunOneWay(t *testing.T) {
	files := sources(t)
	if len(files) < 10 {
		t.Fatalf("found %d sources; want the whole module", len(files))
	}
	for _, v := range violations(files) {
		t.Error(v)
	}
}

func TestWrongArrowsAreFound(t *testing.T) {
	for _, f := range []file{
		{name: "fsm/x.go", dir: "fsm", imports: []string{"srsx/lb"}},
		{name: "fsm/x.go", dir: "fsm", imports: []string{"os"}},
		{name: "fsm/x.go", dir: "fsm", imports: []string{"io/fs"}},
		{name: "cluster/x.go", dir: "cluster", imports: []string{"srsx/lb"}},
		{name: "lb/local/x.go", dir: "lb/local", imports: []string{"srsx/cluster"}},
		{name: "cluster/redislog/x.go", dir: "cluster/redislog", imports: []string{"srsx/lb/local"}},
		{name: "proxy/http/hls/x.go", dir: "proxy/http/hls", imports: []string{"srsx/proxy/http/live"}},
		{name: "proxy/srt/x.go", dir: "proxy/srt", imports: []string{"srsx/proxy/session/routing"}},
		{name: "proxy/x.go", dir: "proxy", imports: []string{"srsx/fsm"}},
		{name: "proxy/rtmp/x.go", dir: "proxy/rtmp", imports: []string{"srsx/proxy/srt"}},
		{name: "proxy/origin/health/x.go", dir: "proxy/origin/health", imports: []string{"srsx/proxy/rtmp"}},
		{name: "proxy/admin/x.go", dir: "proxy/admin", imports: []string{"srsx/lb/local"}},
		{name: "proxy/admin/x.go", dir: "proxy/admin", imports: []string{"srsx/lb/liveness"}},
		{name: "proxy/media/flv/x.go", dir: "proxy/media/flv", imports: []string{"net/http"}},
		{name: "proxy/media/flv/x.go", dir: "proxy/media/flv", imports: []string{"srsx/lb"}},
		{name: "proxy/media/flv/x.go", dir: "proxy/media/flv", imports: []string{"srsx/proxy/transport/relay"}},
		{name: "proxy/transport/relay/x.go", dir: "proxy/transport/relay", imports: []string{"srsx/proxy/gate/identify"}},
		{name: "proxy/transport/listen/x.go", dir: "proxy/transport/listen", imports: []string{"srsx/proxy/gate/access"}},
		{name: "proxy/session/failover/x.go", dir: "proxy/session/failover", imports: []string{"net"}},
		{name: "proxy/session/failover/x.go", dir: "proxy/session/failover", imports: []string{"os"}},
		{name: "lb/x.go", dir: "lb", imports: []string{"github.com/hashicorp/raft"}},
		{name: "proxy/x.go", dir: "proxy", imports: []string{"srsx/test/kit/origintest"}},
		{name: "cmd/srsx/x.go", dir: "cmd/srsx", imports: []string{"srsx/test/kit/clustertest"}},
		{name: "cluster/x.go", dir: "cluster", imports: []string{"testing/synctest"}},
	} {
		if len(violations([]file{f})) == 0 {
			t.Errorf("%s may import %v; want it refused", f.name, f.imports)
		}
	}
	allowed := file{name: "cmd/srsx/x.go", dir: "cmd/srsx", imports: []string{"srsx/lb/local", "srsx/proxy/rtmp", "srsx/cluster"}}
	if v := violations([]file{allowed}); len(v) != 0 {
		t.Errorf("violations = %v; want none: cmd wires everything", v)
	}
}

func TestTopLevelIsFixed(t *testing.T) {
	known := map[string]bool{
		"go.mod": true, "go.sum": true, "Makefile": true, "README.md": true, "LICENSE": true,
		"cmd": true, "cluster": true, "fsm": true, "proxy": true, "lb": true, "docs": true, "test": true,
		"bin": true, "dist": true, "srsx-data": true, // left by make, never committed
	}
	entries, err := os.ReadDir(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if name := e.Name(); !known[name] && !strings.HasPrefix(name, ".") {
			t.Errorf("%s is at the top level; move it into an existing folder", name)
		}
	}
}
