// Package realorigin finds and runs real media servers for tests.
//
// SRS_BIN and SRS_BINS (a list like PATH) name SRS binaries. MTX_BIN names MediaMTX, if make deps
// has not installed it. Each test brings its own configuration.
package realorigin

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/proxy/origin/kind"
	"srsx/test/kit/peertest"
)

// Kind is a make of media server.
type Kind string

// The kinds that [Find] looks for.
const (
	SRS      Kind = "srs"
	MediaMTX Kind = "mediamtx"
	Nginx    Kind = "nginx"
)

// Program is an installed media server.
type Program struct {
	Kind Kind
	Name string // for subtests: "srs-7.0.18", "mediamtx" or "nginx"
	Path string
}

// IsAtLeast reports whether an SRS has a change. versions are the first with it on each branch, oldest
// first, such as "5.0.215" and "6.0.156", or "5.0".
func (p Program) IsAtLeast(versions ...string) bool {
	since := make([]kind.Version, len(versions))
	for i, text := range versions {
		since[i] = kind.ParseVersion(text + ".0")
	}
	return kind.ParseVersion(strings.TrimPrefix(p.Name, "srs-")).Has(since...)
}

// sinceSRS5 matches the settings that tests use, and at which SRS 4 stops.
var sinceSRS5 = regexp.MustCompile(`(api_as_candidates|try_annexb_first|guess_has_av|has_video) \w+;|srt \{[^}]*\}`)

// WithoutLaterSettings returns a configuration without the settings that the program does not know yet.
func (p Program) WithoutLaterSettings(config string) string {
	if p.Kind != SRS || p.IsAtLeast("5.0") {
		return config
	}
	return sinceSRS5.ReplaceAllString(config, "")
}

// sinceLine matches a line of srs.conf that needs a version: "ports on;  # since 5.0.215 and 6.0.156".
var sinceLine = regexp.MustCompile(`(?m)^.*;.*# since (.*)\n`)

// ShippedConfig returns the srs.conf that users get, without the lines that it tells the users of this
// version to leave out.
func (p Program) ShippedConfig(tb testing.TB) string {
	tb.Helper()

	text, err := os.ReadFile(filepath.Join(peertest.Root(tb), "docs", "deploy", "srs.conf"))
	if err != nil {
		tb.Fatal(err)
	}

	return sinceLine.ReplaceAllStringFunc(string(text), func(line string) string {
		if !p.IsAtLeast(strings.Split(sinceLine.FindStringSubmatch(line)[1], " and ")...) {
			return ""
		}
		return line
	})
}

// Find returns the origins that this machine has, and names those that it lacks. It always returns
// nginx, because make deps installs it everywhere and a test must fail without it.
func Find(tb testing.TB) (found []Program, missing []string) {
	tb.Helper()
	found = append(found, NginxProgram())

	mediaMTX := findMediaMTX(tb)
	if mediaMTX == "" {
		missing = append(missing, "MediaMTX (set MTX_BIN, or run make deps with micromamba installed)")
	} else {
		found = append(found, Program{Kind: MediaMTX, Name: "mediamtx", Path: mediaMTX})
	}

	srs := findSRS(tb)
	if len(srs) == 0 {
		missing = append(missing, "SRS (set SRS_BIN or SRS_BINS)")
	}
	return append(found, srs...), missing
}

// findMediaMTX returns the path of the binary, or "" if there is none.
func findMediaMTX(tb testing.TB) string {
	named := os.Getenv("MTX_BIN")
	if named != "" {
		return named
	}
	installed := filepath.Join(peertest.Root(tb), ".tools", "bin", "mediamtx")
	_, err := os.Stat(installed)
	if err != nil {
		return ""
	}
	return installed
}

func findSRS(tb testing.TB) []Program {
	binaries := append(filepath.SplitList(os.Getenv("SRS_BINS")), filepath.SplitList(os.Getenv("SRS_BIN"))...)
	slices.Sort(binaries)
	var found []Program
	for _, binary := range slices.Compact(binaries) {
		version, err := exec.CommandContext(tb.Context(), binary, "-v").CombinedOutput()
		if err != nil {
			tb.Fatalf("%s -v: %v", binary, err)
		}
		found = append(found, Program{Kind: SRS, Name: "srs-" + strings.TrimSpace(string(version)), Path: binary})
	}
	return found
}
