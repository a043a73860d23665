package main

import (
	_ "embed"
	"runtime/debug"
	"strings"
)

// version is set by the linker (-X main.version=v1.2.3).
var version string

// nextRelease is the number of the release that this source leads to.
//
//go:embed VERSION
var nextRelease string

// buildVersion returns the linker's version, else the tag or commit that Go read from Git. Without
// either, as in a build from a source archive, it returns the next release with the suffix -dev.
func buildVersion() string {
	if version != "" {
		return version
	}
	if info, ok := debug.ReadBuildInfo(); ok && strings.HasPrefix(info.Main.Version, "v") {
		return info.Main.Version
	}
	return strings.TrimSpace(nextRelease) + "-dev"
}
