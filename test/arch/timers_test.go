package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// ownTimers lists the files that may have a ticker or a sleep of their own, with the reason.
var ownTimers = map[string]string{
	"lb/jobs/jobs.go": "the runner",
	"lb/jobs/wait.go": "the sleep",

	"cluster/membership/founding/participant.go": "the clock of a state machine",
	"cluster/membership/quorum/reconciler.go":    "listed through jobs.Track",
	"cluster/redislog/follow.go":                 "listed through jobs.Track",
	"cluster/redislog/heartbeat.go":              "listed through jobs.Track",

	"cluster/transport/rpc/write.go": "the keepalive of one connection",
	"proxy/admin/events.go":          "the keepalive of one event stream",
	"proxy/rtmp/probe.go":            "the probe of one connection",
	"proxy/rtmp/publisher.go":        "the keepalive of one connection",
	"proxy/srt/call.go":              "the retransmission of one handshake",
	"proxy/srt/pullconn.go":          "the acknowledgements of one connection",
	"proxy/webrtc/ingest/link.go":    "the ICE checks of one connection",
	"proxy/webrtc/source.go":         "watches the tracks of one pull",
}

// timers returns the tickers of a file, and each select that only sleeps until a context ends.
func timers(parsed *ast.File) (found []ast.Node) {
	for node := range ast.Preorder(parsed) {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			if slices.Contains([]string{"time.NewTicker", "time.Tick"}, types.ExprString(node)) {
				found = append(found, node)
			}
		case *ast.FuncDecl:
			if node.Recv == nil && strings.EqualFold(node.Name.Name, "sleep") {
				found = append(found, node)
			}
		case *ast.SelectStmt:
			if len(node.Body.List) == 2 && receives(node, "<-time.After(") && receives(node, "<-ctx.Done(") {
				found = append(found, node)
			}
		}
	}

	return found
}

// receives reports whether a case of a select starts with prefix.
func receives(s *ast.SelectStmt, prefix string) bool {
	return slices.ContainsFunc(s.Body.List, func(clause ast.Stmt) bool {
		receive, ok := clause.(*ast.CommClause).Comm.(*ast.ExprStmt)
		return ok && strings.HasPrefix(types.ExprString(receive.X), prefix)
	})
}

func TestPeriodicWorkUsesTheRunner(t *testing.T) {
	positions := token.NewFileSet()
	hasTimer := make(map[string]bool)

	for _, f := range slices.DeleteFunc(sources(t), file.test) {
		for _, timer := range timers(parse(t, positions, f.name, nil)) {
			hasTimer[f.name] = true
			if ownTimers[f.name] == "" {
				t.Errorf("%s:%d: use jobs.Run or jobs.Sleep", f.name, positions.Position(timer.Pos()).Line)
			}
		}
	}

	for name := range ownTimers {
		if !hasTimer[name] {
			t.Errorf("%s has no timer; remove it from ownTimers", name)
		}
	}
}

func TestTimersAreFound(t *testing.T) {
	for code, want := range map[string]int{
		"var t = time.NewTicker(d)": 1,
		"var c = time.Tick(d)":      1,
		"func sleep() {}":           1,
		"func f() { select { case <-ctx.Done(): case <-time.After(d): } }":           1,
		"func f() { select { case <-ctx.Done(): case <-time.After(d): case <-c: } }": 0,
		"func f() { select { case <-ctx.Done(): default: } }":                        0,
	} {
		if got := len(timers(parse(t, token.NewFileSet(), "x.go", "package x; "+code))); got != want {
			t.Errorf("%s: %d timers; want %d", code, got, want)
		}
	}
}
