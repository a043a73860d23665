package operator_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

func TestMonitorClearsATerminal(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	terminal := openTerminal(t)
	code := agenttest.Main(t.Context(), command.Process{
		Args: []string{"srsx", "monitor", "-count", "1", "-addr", p.System}, Env: agenttest.NoEnv, Stdout: terminal.program, Stderr: terminal.program,
	})
	if code != command.ExitOK {
		t.Fatalf("monitor = %d", code)
	}
	if shown := terminal.all(); !strings.HasPrefix(shown, "\x1b[H\x1b[2J") || !strings.Contains(shown, "peer1") {
		t.Errorf("the terminal got %q; want a cleared screen with the members", shown)
	}
}

// terminal is the two ends of a pseudo terminal.
type terminal struct{ screen, program *os.File }

// all returns the output of the finished program.
func (t terminal) all() string {
	_ = t.program.Close()
	shown, _ := io.ReadAll(t.screen) // ends with EIO
	return string(shown)
}

func openTerminal(t *testing.T) terminal {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = screen.Close() })
	err = unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = program.Close() })
	return terminal{screen: screen, program: program}
}

func TestDestructiveCommandsAskForConfirmation(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = null.Close() }()
	for _, c := range []struct {
		what, answer string
		stdin        *os.File // nil: the terminal
		more         []string
		asked, done  bool
	}{
		{"yes", "y\n", nil, nil, true, true},
		{"no answer", "\n", nil, nil, true, false},
		{"another answer", "yesterday\n", nil, nil, true, false},
		{"-yes", "", nil, []string{"-yes"}, false, true},
		{"a script", "", null, nil, false, true},
	} {
		terminal := openTerminal(t)
		before := len(p.Logged("changed by API"))
		_, err = terminal.screen.WriteString(c.answer)
		if err != nil {
			t.Fatal(err)
		}
		stdin := terminal.program
		if c.stdin != nil {
			stdin = c.stdin
		}
		code := agenttest.Main(t.Context(), command.Process{
			Args: append([]string{"srsx", "origin", "remove", "x", "-addr", p.System}, c.more...), Env: agenttest.NoEnv,
			Stdin: stdin, Stdout: terminal.program, Stderr: terminal.program,
		})
		shown := terminal.all()
		asked := strings.Contains(shown, "srsx origin remove x: forget an origin") && strings.Contains(shown, "[y/N]")
		changed := func() bool { return len(p.Logged("changed by API")) > before }
		if c.done { // the peer logs after it responds
			waittest.Eventually(t, c.what+" changes something", changed)
		}
		done := changed()
		if asked != c.asked || done != c.done || code != command.ExitFailed { // there is no origin x
			t.Errorf("%s: asked %t, done %t, code %d; want %t, %t, 1:\n%s", c.what, asked, done, code, c.asked, c.done, shown)
		}
	}
}

func TestEndingSessionsAsksForConfirmation(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	for line, asked := range map[string]string{
		"placement move live/one -to o2":   "srsx placement move live/one -to o2: place a stream on another origin",
		"session kick 7":                   "srsx session kick 7: end a session",
		"origin drain o1 -deadline 10m":    "srsx origin drain o1 -deadline 10m0s: take no new streams",
		"origin drain o1":                  "",
		"placement move live/one":          "", // usage error
		"origin drain o1 -deadline 1 ":     "", // usage error
		"session kick 7 -yes":              "",
		"placement move live/a -to o -yes": "",
	} {
		terminal := openTerminal(t)
		if _, err := terminal.screen.WriteString("n\n"); err != nil {
			t.Fatal(err)
		}
		agenttest.Main(t.Context(), command.Process{
			Args: append(append([]string{"srsx"}, strings.Fields(line)...), "-addr", p.System), Env: agenttest.NoEnv,
			Stdin: terminal.program, Stdout: terminal.program, Stderr: terminal.program,
		})
		if shown := terminal.all(); !strings.Contains(shown, asked) || strings.Contains(shown, "[y/N]") != (asked != "") {
			t.Errorf("%s: shows %q; want the question %q", line, shown, asked)
		}
	}
}

func TestATerminalGetsShortTablesOfItsWidth(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)
	p.Publish(t, "one")
	for width, want := range map[uint16]string{200: "dev-o", 60: "no room for PEER, ORIGIN"} {
		terminal := openTerminal(t)
		if err := unix.IoctlSetWinsize(int(terminal.program.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: width}); err != nil {
			t.Fatal(err)
		}
		agenttest.Main(t.Context(), command.Process{
			Args: []string{"srsx", "session", "list", "-addr", p.System}, Env: agenttest.NoEnv, Stdout: terminal.program, Stderr: terminal.program,
		})
		if shown := terminal.all(); !strings.Contains(shown, want) {
			t.Errorf("%d columns show\n%s\nwant %q", width, shown, want)
		}
	}
}

func TestRemovingALivingPeerSaysSo(t *testing.T) {
	t.Parallel()
	peer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"data":{"peers":[{"name":"a","id":"7"}],"members":[{"name":"a","state":"alive"},{"name":"b","state":"failed"}]}}`)
	}))
	defer peer.Close()
	for line, alive := range map[string]bool{"force-leave a": true, "raft remove-peer 7": true, "force-leave b": false} {
		args := strings.Fields("srsx " + line + " -addr " + peer.URL)
		terminal := openTerminal(t)
		if _, err := terminal.screen.WriteString("n\n"); err != nil {
			t.Fatal(err)
		}
		code := agenttest.Main(t.Context(), command.Process{Args: args, Env: agenttest.NoEnv, Stdin: terminal.program, Stdout: io.Discard, Stderr: terminal.program})
		before, _, asked := strings.Cut(terminal.all(), "[y/N]")
		hasRightWarning := strings.Contains(before, "is alive") == alive && strings.Contains(before, "power its host off") != alive
		if !asked || code != command.ExitFailed || !hasRightWarning {
			t.Errorf("%s at a terminal = %d, %q", line, code, before)
		}
		if code, _, errs := agenttest.Run(args[1:]...); code != command.ExitOK || strings.Contains(errs, "is alive") != alive {
			t.Errorf("%s in a script = %d, %q", line, code, errs)
		}
	}
}

func TestATerminalIsToldWhatAPipeTakesForGranted(t *testing.T) {
	t.Parallel()

	addr := fleetWith(t, answers{"origins/o1/weight": "{}", "keys": "{}"})
	for line, want := range map[string]string{"origin weight o1 5": "the weight is set", "key list": "found no keys"} {
		args := strings.Fields("srsx " + line + " -addr " + addr)
		terminal := openTerminal(t)
		agenttest.Main(t.Context(), command.Process{Args: args, Env: agenttest.NoEnv, Stdout: terminal.program, Stderr: terminal.program})
		requireTexts(t, terminal.all(), want)

		_, out, errs := agenttest.Run(args[1:]...)
		requireTexts(t, out+errs, "!"+want)
	}
}

func TestCheckSaysThatItHasReadNoFile(t *testing.T) {
	t.Parallel()

	args := strings.Fields("srsx agent -check")
	terminal := openTerminal(t)
	agenttest.Main(t.Context(), command.Process{Args: args, Env: agenttest.NoEnv, Stdout: terminal.program, Stderr: terminal.program})
	requireTexts(t, terminal.all(), "no file was checked")
}

// An upgrade is checked by this column.
func TestANarrowTerminalShowsTheVersionsOfMembers(t *testing.T) {
	t.Parallel()
	p := twoOrigins(t)

	terminal := openTerminal(t)
	err := unix.IoctlSetWinsize(int(terminal.program.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: 40})
	if err != nil {
		t.Fatal(err)
	}

	agenttest.Main(t.Context(), command.Process{
		Args: []string{"srsx", "members", "-addr", p.System}, Env: agenttest.NoEnv, Stdout: terminal.program, Stderr: terminal.program,
	})

	header, rest, _ := strings.Cut(terminal.all(), "\n")
	if !strings.Contains(header, "VERSION") || !strings.Contains(rest, "no room") {
		t.Errorf("got\n%s\n%s\nwant the version, and another column left out", header, rest)
	}
}
