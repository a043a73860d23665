//go:build full

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// stepTimeout bounds one step of a guide on a busy machine.
const stepTimeout = 2 * time.Minute

// textStyle matches the escape sequences for bold text and for links.
var textStyle = regexp.MustCompile(`\x1b\[[\d;]*m|\x1b\]8;.*?\x1b\\`)

// machine is a host with its own name, processes, /etc, /usr and /var/lib, on which srsx is installed.
// All of that disappears with the test.
type machine struct {
	*netns.Host

	home string
	init *peertest.Process // its output is the service's log
}

// boot starts a machine that has the name of its home folder.
func boot(t *testing.T, lan *netns.Network, home string) *machine {
	t.Helper()

	name := filepath.Base(home)
	m := &machine{Host: lan.Host(t), home: home}
	lan.Name(t, name, m.IP())
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}

	root := peertest.Root(t)
	m.init = peertest.Run(t, peertest.Command{Host: m.Host, Path: toolPath(t, "unshare"), Args: []string{
		"--mount-proc", "--uts", "--pid", "--kill-child",
		"sh", filepath.Join(root, "test/e2e/testdata/machine/boot.sh"), name, root, peertest.Binary(),
	}})
	waittest.Within(t, stepTimeout, name+" boots", func() bool { return strings.Contains(m.init.Output(), "booted\n") })

	return m
}

// Start starts cmd on the machine.
func (m *machine) Start(cmd *exec.Cmd) error {
	nsenter, err := exec.LookPath("nsenter")
	if err != nil {
		return err
	}

	cmd.Args = append([]string{
		"nsenter", "--target", strconv.Itoa(m.init.PID()), "--mount", "--uts", "--net",
		fmt.Sprintf("--pid=/proc/%d/ns/pid_for_children", m.init.PID()), "env", "-C", cmd.Dir, "HOME=" + m.home, cmd.Path,
	}, cmd.Args[1:]...)
	cmd.Path = nsenter

	return cmd.Start()
}

// leaveRunning starts commands in the home folder.
func (m *machine) leaveRunning(t *testing.T, commands string) *peertest.Process {
	t.Helper()
	return peertest.Run(t, peertest.Command{Host: m, Dir: m.home, Path: "bash", Args: []string{"-ec", standIns(t) + commands}})
}

// try runs commands until one fails. They print to a terminal, so tables have the form that a reader sees.
func (m *machine) try(t *testing.T, commands string) (output string, err error) {
	t.Helper()

	cmd := exec.CommandContext(t.Context(), "timeout", fmt.Sprint(stepTimeout.Seconds()),
		"script", "-qec", `stty cols 120 -onlcr; bash -ec "$COMMANDS" </dev/null`, "/dev/null")
	cmd.Dir = m.home
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/bin:/usr/sbin", "TERM=dumb", "COMMANDS=" + standIns(t) + commands}

	var printed strings.Builder
	cmd.Stdout = &printed
	cmd.Stderr = &printed
	err = m.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}

	err = cmd.Wait()
	return textStyle.ReplaceAllString(printed.String(), ""), err
}

// run is try for commands that must succeed.
func (m *machine) run(t *testing.T, commands string) string {
	t.Helper()

	output, err := m.try(t, commands)
	if err != nil {
		t.Fatalf("%s\n%v:\n%s", commands, err, output)
	}

	return output
}

// await repeats a command until it prints the lines of sample, and returns that output.
func (m *machine) await(t *testing.T, command, sample string) (output string) {
	t.Helper()

	for deadline := time.Now().Add(stepTimeout); time.Now().Before(deadline); time.Sleep(500 * time.Millisecond) {
		output, _ = m.try(t, command) // a report of trouble may have another exit code than 0
		if showsSample(output, sample) {
			return output
		}
	}

	t.Fatalf("%s prints\n%s\nwant\n%s", command, output, sample)
	return ""
}

// awaitPicture waits until ffmpeg decodes a second of video from each address.
func (m *machine) awaitPicture(t *testing.T, addresses ...string) {
	t.Helper()

	for _, address := range addresses {
		m.await(t, "ffmpeg -v error -rw_timeout 15M -analyzeduration 1M -i '"+address+"' -map 0:v:0 -frames:v 25 -progress - -f null -", "frame=25")
	}
}

// keepWatching starts a player that never reconnects. sees waits for its next key frame of a width.
func (m *machine) keepWatching(t *testing.T, address string) (sees func(width int)) {
	t.Helper()

	player := m.leaveRunning(t, "ffprobe -v quiet -analyzeduration 1M -skip_frame nokey -select_streams v "+
		"-show_entries frame=width -of default=nw=1:nk=1 "+address)

	return func(width int) {
		t.Helper()

		before := len(player.Output())
		waittest.Within(t, stepTimeout, fmt.Sprintf("a picture of width %d at %s", width, address), func() bool {
			return strings.Contains(player.Output()[before:], fmt.Sprintln(width))
		})
	}
}
