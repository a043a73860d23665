package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// permitsPackage has the permits that need no check. The compiler leaves all others to the gate.
const permitsPackage = module + "/proxy/gate/permits"

// permitMakers lists the files or folders that may ask for each of them.
var permitMakers = map[string][]string{
	"Unguarded": {"proxy/gate/guards.go", "proxy/http/hls/admit/gate.go"},
	"Pull":      {"proxy/edge/puller.go", "proxy/http/hls/admit/pull.go", "proxy/http/hls/admit/gate.go"},
	"Channel":   {"proxy/channel/play.go", "cmd/srsx/agent/channelmedia/media.go"},
	"Resumed":   {"proxy/webrtc/relay/grant.go", "proxy/webrtc/resource.go"},
	"Link": {
		"proxy/http/hls/admit", "proxy/http/hls/request.go", "proxy/http/hls/static.go", "proxy/gate/admit.go", "proxy/edgelink/request.go",
	},
	"Probe": {
		"proxy/transport/http1/client.go", "proxy/transport/http1/cors.go", "proxy/http/hls/fetch/reader.go",
		"proxy/webrtc/cors.go", "proxy/webrtc/upstream.go", "proxy/webrtc/terminate.go",
	},
	"Permit": {"proxy/admission.go"}, // the type
}

// wayOut matches what opens a connection, sends a request or reads a file.
var wayOut = regexp.MustCompile(`^net\.Dial|^(datagram|tls|gosrt)\.Dial|\.(Uplink\.Dial|DialContext|RoundTrip)$|` +
	`^http\.(Client|DefaultClient|Get|Head|Post|FileServer|FileServerFS|ServeFile|ServeFileFS)$|ReverseProxy$|` +
	`^(fs|os)\.(ReadFile|Open|OpenFile)$`)

// servesNoClient lists the folders of proxy that send no media to a client. A new folder is checked.
var servesNoClient = []string{
	"proxy/admin", "proxy/channel", "proxy/gate", "proxy/inet", "proxy/origin", "proxy/session", "proxy/web",
	"proxy/transport/certs", "proxy/transport/datagram", "proxy/transport/roundtrip", "proxy/transport/uplink",
}

// waysWithoutArgument lists the functions that have a way out, but take neither a permit nor a session.
var waysWithoutArgument = map[string]string{
	"proxy/edge/via.go dialPeer":                  "it is a method of a session",
	"proxy/http/httpstream/static.go routeStatic": "the built-in page has no media, and GuardFile hands in a permit for a folder",
	"proxy/http/hls/link/key.go LoadKey":          "it reads this peer's own key",
	"proxy/http/httpstream/pages/pages.go New":    "it only sets up what relay uses",
	"proxy/srt/probe.go probe":                    "a health check",
	"proxy/webrtc/relay/upstream.go openFlow":     "it takes a ticket, which is a permit as peers exchange it",
}

// gateFaults returns the ways around the gate in a file.
func gateFaults(name string, parsed *ast.File) (faults []string) {
	isIn := func(places []string) bool {
		return slices.ContainsFunc(places, func(place string) bool { return within(name, place) })
	}

	for _, spec := range parsed.Imports {
		if spec.Name != nil && spec.Path.Value == strconv.Quote(permitsPackage) {
			faults = append(faults, name+" imports the permits under another name")
		}
	}

	for _, decl := range parsed.Decls {
		needsNoCheck := !within(name, "proxy") || isIn(servesNoClient)
		if function, ok := decl.(*ast.FuncDecl); ok {
			takes := types.ExprString(&ast.FuncType{Params: function.Type.Params})
			hasPermit := strings.Contains(takes, "*proxy.Permit") || strings.Contains(takes, "proxy.Session")
			needsNoCheck = needsNoCheck || hasPermit || waysWithoutArgument[name+" "+function.Name.Name] != ""
		}

		ast.Inspect(decl, func(node ast.Node) bool {
			used := usedBy(node)
			if maker, isMaker := strings.CutPrefix(used, "permits."); isMaker && !isIn(permitMakers[strings.Split(maker, "(")[0]]) {
				faults = append(faults, name+" makes a permit by "+used+"; get one from the gate")
			}

			_, isCall := node.(*ast.CallExpr)
			isRoundTripTime := !isCall && strings.HasSuffix(used, ".RoundTrip")
			if wayOut.MatchString(used) && !needsNoCheck && !isRoundTripTime {
				faults = append(faults, name+" uses "+used+" in a function that takes no permit and no session")
			}

			return true
		})
	}

	return slices.Compact(faults)
}

// usedBy returns the name that a node uses or calls, or "".
func usedBy(node ast.Node) string {
	switch node := node.(type) {
	case *ast.CallExpr:
		return types.ExprString(node.Fun)
	case *ast.SelectorExpr:
		return types.ExprString(node)
	default:
		return ""
	}
}

func TestEachWayOutTakesAPermit(t *testing.T) {
	for _, f := range slices.DeleteFunc(sources(t), file.test) {
		for _, fault := range gateFaults(f.name, parse(t, token.NewFileSet(), f.name, nil)) {
			t.Error(fault)
		}
	}
}

func TestWaysAroundTheGateAreFound(t *testing.T) {
	for code, isFault := range map[string]bool{
		"func f() { net.Dial(n, a) }":                true,
		"func f() { s.transport.RoundTrip(r) }":      true,
		"func f() { fs.ReadFile(files, n) }":         true,
		"var p = permits.Pull(s)":                    true,
		"var f = permits.Link":                       true,
		`import p "srsx/proxy/gate/permits"`:         true,
		`import . "srsx/proxy/gate/permits"`:         true,
		"func f(p *proxy.Permit) { net.Dial(n, a) }": false,
		"func f(s proxy.Session) { s.Dial(ctx) }":    false,
	} {
		faults := gateFaults("proxy/rtsp/x.go", parse(t, token.NewFileSet(), "x.go", "package x; "+code))
		if (len(faults) > 0) != isFault {
			t.Errorf("%s: %q", code, faults)
		}
	}
}
