//go:build full

package e2e

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/test/kit/netns"
	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
)

// reader follows the README and the guides word for word. It reads their blocks as a person does:
//
//   - An sh block runs on peer1, or where its first line says: "# on peer2 and peer3", "# on each peer".
//     With "leave it running" in that line, it runs in the background.
//   - A text block after it has lines that the commands must print. "..." stands for any text.
//   - A yaml block that starts with "# add to FILE" is appended to that file.
type reader struct {
	t      *testing.T
	origin realorigin.Program

	lan      *netns.Network
	app      *netns.Host // of the reader's web application
	homes    string
	machines map[string]*machine
	usual    []string          // the hosts of a block that names none
	values   map[string]string // of placeholders such as TOKEN

	page    string
	unread  []block // of page
	printed string  // under the latest heading
}

var (
	hostsOfBlock = regexp.MustCompile(`^#.* on ([^;\n]+)`)
	fileOfBlock  = regexp.MustCompile(`^# add to (\S+)`)
	mediaAddress = regexp.MustCompile("`((?:rtmp|http)://[^`]+)`")
	// readOnly matches the commands that a reader repeats until they show the expected state.
	readOnly = regexp.MustCompile(`^(curl|\S*srsx (status|doctor|members|\w+ (list|health|inspect)))\b`)
)

// placeholderOf names the outputs that a reader pastes into later blocks.
var placeholderOf = map[string]string{"openssl rand -hex 16\n": "TOKEN", "srsx keygen\n": "KEY"}

func newReader(t *testing.T, origin realorigin.Program) *reader {
	t.Helper()

	// A peer caches names for some seconds, so this one exists from the start.
	lan := netns.New(t)
	app := lan.Host(t)
	lan.Name(t, "app.example.com", app.IP())

	return &reader{
		t: t, origin: origin, lan: lan, app: app, homes: t.TempDir(), usual: []string{"peer1"},
		machines: make(map[string]*machine), values: make(map[string]string),
	}
}

// withEachOrigin runs a test with MediaMTX, and with each SRS that this machine has.
func withEachOrigin(t *testing.T, test func(*reader)) {
	t.Helper()

	programs, missing := realorigin.Find(t)
	programs = slices.DeleteFunc(programs, func(p realorigin.Program) bool { return p.Kind == realorigin.Nginx })
	if len(programs) == 0 {
		t.Skip("the guides need one of these origins:", missing)
	}

	for _, p := range programs {
		t.Run(p.Name, func(t *testing.T) {
			t.Parallel()
			test(newReader(t, p))
		})
	}
}

// at returns a machine, and boots it at its first use.
func (r *reader) at(name string) *machine {
	r.t.Helper()

	if m := r.machines[name]; m != nil {
		return m
	}

	m := boot(r.t, r.lan, filepath.Join(r.homes, name))
	if r.origin.Path != "" {
		m.run(r.t, fmt.Sprintf("ln -sf '%s' /usr/local/bin/%s", r.origin.Path, r.origin.Kind))
	}

	r.machines[name] = m
	return m
}

// open turns to a page.
func (r *reader) open(page string) {
	r.page = page
	r.unread = blocksOf(r.t, page)
}

// finish requires that all steps of the page were followed, but those under the given headings.
func (r *reader) finish(except ...string) {
	r.t.Helper()

	if r.t.Failed() {
		return
	}

	for _, b := range r.unread {
		if b.language != "text" && !slices.Contains(except, b.heading) {
			r.t.Errorf("%s %s: no test follows\n%s", r.page, b.heading, b.text)
		}
	}
}

// follow takes the steps under a heading, and returns what they leave running.
func (r *reader) follow(heading string) (running []*peertest.Process) {
	r.t.Helper()
	r.t.Log(r.page, heading)

	steps := slices.DeleteFunc(slices.Clone(r.unread), func(b block) bool { return b.heading != heading })
	r.unread = slices.DeleteFunc(r.unread, func(b block) bool { return b.heading == heading })
	if len(steps) == 0 {
		r.t.Fatalf("%s has no steps under %q", r.page, heading)
	}

	r.printed = ""
	for i, b := range steps {
		if b.language == "text" {
			continue
		}

		sample := ""
		if i+1 < len(steps) && steps[i+1].language == "text" {
			sample = steps[i+1].text
		}

		text := r.fillIn(b.text)
		for _, host := range r.hostsOf(b) {
			switch m := r.at(host); {
			case fileOfBlock.MatchString(text):
				m.run(r.t, "cat >>"+fileOfBlock.FindStringSubmatch(text)[1]+" <<'END'\n"+text+"END")
			case strings.Contains(text, "leave it running\n"):
				running = append(running, m.leaveRunning(r.t, text))
			default:
				r.printed += r.enter(m, text, sample)
			}
		}

		if name, ok := placeholderOf[b.text]; ok {
			r.values[name] = strings.TrimSpace(r.printed)
		}
	}

	return running
}

// enter runs commands, and requires that they print the lines of sample.
func (r *reader) enter(m *machine, commands, sample string) (output string) {
	r.t.Helper()

	commands = strings.TrimSpace(commands)
	last := commands[strings.LastIndex(commands, "\n")+1:]
	if sample != "" && readOnly.MatchString(last) {
		output = m.run(r.t, strings.TrimSuffix(commands, last))
		output += m.await(r.t, last, sample)
	} else {
		output = m.run(r.t, commands)
	}

	r.t.Logf("$ %s\n%s", commands, output)
	if !showsSample(output, sample) {
		r.t.Fatalf("%s says that this prints\n%s", r.page, sample)
	}

	return output
}

func (r *reader) fillIn(text string) string {
	return regexp.MustCompile(`\b[A-Z]+\b`).ReplaceAllStringFunc(text, func(word string) string {
		if value, ok := r.values[word]; ok {
			return value
		}
		return word
	})
}

func (r *reader) hostsOf(b block) []string {
	named := hostsOfBlock.FindStringSubmatch(b.text)
	if named == nil {
		return r.usual
	}

	if named[1] == "each peer" {
		return r.peers()
	}

	return regexp.MustCompile(`, | and `).Split(named[1], -1)
}

// peers names the machines for peers that have booted.
func (r *reader) peers() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.machines)), func(name string) bool { return !strings.HasPrefix(name, "peer") })
}

// addresses returns the addresses for encoders and players that the text under a heading gives.
func (r *reader) addresses(heading string) (found []string) {
	r.t.Helper()

	for _, match := range mediaAddress.FindAllStringSubmatch(sectionOf(r.t, r.page, heading), -1) {
		found = append(found, match[1])
	}
	if len(found) == 0 {
		r.t.Fatalf("%s has no address under %q", r.page, heading)
	}

	return found
}

// copyOut returns the first group of a pattern in the latest output.
func (r *reader) copyOut(pattern string) string {
	r.t.Helper()

	match := regexp.MustCompile(pattern).FindStringSubmatch(r.printed)
	if match == nil {
		r.t.Fatalf("no %s in\n%s", pattern, r.printed)
	}

	return match[1]
}

// trimSRSConf deletes the lines of a shipped srs.conf that are marked for a later SRS, as the pages advise.
func (r *reader) trimSRSConf(path string) {
	r.t.Helper()

	if r.origin.Kind != realorigin.SRS {
		return
	}

	m := r.at("peer1")
	if err := os.WriteFile(filepath.Join(m.home, "known"), []byte(r.origin.ShippedConfig(r.t)), 0o600); err != nil {
		r.t.Fatal(err)
	}
	m.run(r.t, "grep -xFf known "+path+" >trimmed; mv trimmed "+path)
}

// showsSample reports whether each line of sample is a line of output, whatever the widths of the columns.
func showsSample(output, sample string) bool {
	for line := range strings.Lines(sample) {
		words := strings.Join(strings.Fields(regexp.QuoteMeta(line)), " +")
		pattern := `(?m)^ *` + strings.ReplaceAll(words, `\.\.\.`, ".*") + `\s*$`
		if words != "" && !regexp.MustCompile(pattern).MatchString(output) {
			return false
		}
	}

	return true
}

func TestSamplesMatchWholeLines(t *testing.T) {
	const output = "NAME      STATE  STREAMS\norigin-1  up     10\n"

	for sample, want := range map[string]bool{
		"NAME STATE ...\norigin-... up 10\n": true,
		"origin-1 up 1":                      false,
		"NAME ... 10":                        false,
		"NAME ...\norigin-1 down ...":        false,
	} {
		if got := showsSample(output, sample); got != want {
			t.Errorf("showsSample(%q) = %t; want %t", sample, got, want)
		}
	}
}
