package proxytest

import (
	"log/slog"
	"testing"

	"srsx/proxy/panics"
	"srsx/test/kit/waittest"
)

// crashOnPanics keeps the recovery from hiding a panic that no test expects, also while fuzzing.
func crashOnPanics() { panics.SetLog(slog.New(slog.NewTextHandler(crashingWriter{}, nil))) }

type crashingWriter struct{}

func (crashingWriter) Write(line []byte) (int, error) {
	go panic(string(line)) // the caller would recover it
	select {}
}

// Panics holds the panics that a test has caused.
type Panics struct {
	Log

	before uint64
}

// ExpectPanics records the panics of the process until the test ends. The test must not be parallel.
func ExpectPanics(tb testing.TB) *Panics {
	p := &Panics{before: panics.Count()}
	panics.SetLog(slog.New(slog.NewTextHandler(&p.Log, nil)))
	tb.Cleanup(crashOnPanics)
	return p
}

// RequireOne requires that one panic was counted, and logged with a function in its stack.
func (p *Panics) RequireOne(tb testing.TB, function string) {
	tb.Helper()
	waittest.Eventually(tb, "a panic is logged", func() bool { return p.String() != "" })
	counted := panics.Count() - p.before
	logged := len(p.Lines(`msg="panic recovered"`, "stack=", function))
	if counted != 1 || logged != 1 {
		tb.Errorf("%d panics counted and %d logged in %s; want 1 each:\n%s", counted, logged, function, p)
	}
}
