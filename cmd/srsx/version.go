package main

import (
	_ "embed"
	"fmt"
	"runtime/debug"
	"strings"
)

// version is set by the linker (-X main.version=v1.2.3).
var version string

// release is the number of this source's release, such as v1.2.3.
//
//go:embed VERSION
var release string

// buildVersion returns the linker's version, else the release with the commit that Go read from Git.
// It is one word, because peers refuse a member whose version has a space or more than 40 bytes.
func buildVersion() string {
	if version != "" {
		return version
	}

	number := strings.TrimSpace(release)
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return number
	}

	return number + commitSuffix(info.Settings)
}

// commitSuffix returns build metadata (SemVer 2.0, section 10) as the Makefile writes it: +1a2b3c4d, or
// +1a2b3c4d.dirty with local changes. It is empty for a build without Git.
func commitSuffix(settings []debug.BuildSetting) string {
	values := make(map[string]string)
	for _, s := range settings {
		values[s.Key] = s.Value
	}

	commit := values["vcs.revision"]
	if commit == "" {
		return ""
	}

	suffix := fmt.Sprintf("+%.8s", commit)
	if values["vcs.modified"] == "true" {
		suffix += ".dirty"
	}

	return suffix
}
