package panics_test

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/local"
	"srsx/proxy/panics"
	"srsx/test/kit/proxytest"
)

//go:noinline
func indexOutOfRange(key [4]byte, i int) error { return errors.New(string(key[i])) }

func TestPanicIsReportedOnceOnItsWayUp(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	var released error
	err := panics.Call(func() error {
		defer panics.Unwind(func(reason error) { released = reason })
		return indexOutOfRange([4]byte{}, 9)
	})
	if !errors.Is(err, panics.ErrPanic) || !errors.Is(released, panics.ErrPanic) {
		t.Errorf("Call = %v, released with %v; want ErrPanic for both", err, released)
	}
	recorded.RequireOne(t, "panics_test.indexOutOfRange")
	if !strings.Contains(recorded.String(), "index out of range [9]") {
		t.Errorf("the log lacks the runtime's error: %s", recorded)
	}
}

func TestLogHasNeitherValuesNorArguments(t *testing.T) {
	recorded := proxytest.ExpectPanics(t)
	_ = panics.Call(func() error { panic("token=secret") })
	_ = panics.Call(func() error { return indexOutOfRange([4]byte{0xab, 0xab, 0xab, 0xab}, 9) })
	if text := recorded.String(); strings.Contains(text, "secret") || strings.Contains(text, "0xab") {
		t.Errorf("the log has a secret: %s", text)
	}
}

func TestFloodIsCountedButNotLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorded := proxytest.ExpectPanics(t)
		before := panics.Count()
		for range 1000 {
			_ = panics.Call(func() error { panic("test") })
		}
		time.Sleep(time.Minute)
		_ = panics.Call(func() error { panic("test") })
		counted := panics.Count() - before
		lines := recorded.Lines("panic recovered")
		if counted != 1001 || len(lines) != 11 || !strings.Contains(lines[10], "unlogged=990") {
			t.Errorf("%d counted; want 1001, in 11 lines of which the last has unlogged=990:\n%s", counted, recorded)
		}
	})
}

func TestNoPanicCostsNoAllocation(t *testing.T) {
	var session interface{ End(error) } = idleSession{}
	allocations := testing.AllocsPerRun(100, func() {
		defer panics.Recover(session.End)
		defer panics.Unwind(session.End)
		_ = panics.Call(func() error { return io.EOF })
	})
	if allocations != 0 {
		t.Errorf("%v allocations; want none", allocations)
	}
}

type idleSession struct{}

func (idleSession) End(error) {}

// The balancer runs on the goroutines of sessions too, where net/http would recover.
func TestPanicInTheBalancerEndsTheProcess(t *testing.T) {
	if os.Getenv("PANICS_TEST_CHILD") != "" {
		handler := func(http.ResponseWriter, *http.Request) {
			defer panics.Recover(nil)
			_ = new(local.Balancer).Close() // it was never opened
		}
		server := httptest.NewServer(http.HandlerFunc(handler))
		defer server.Close()
		_, _ = http.Get(server.URL) //nolint:bodyclose // the process ends first
		return
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "PANICS_TEST_CHILD=1")
	output, err := child.CombinedOutput()
	if err == nil || !strings.Contains(string(output), "\tsrsx/lb/") {
		t.Errorf("the process ended with %v; want a crash with the balancer's stack:\n%s", err, output)
	}
}
