package handover

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"srsx/cluster/release"
)

// CheckPredecessor refuses a hot restart from a release before 0.7.0, whose sessions today's guards would not reach.
// The predecessor then serves on. It sends nothing before the point of no return, so its binary must tell the version.
// That works only on Linux, and a predecessor of an unknown version passes.
func (p *Ports) CheckPredecessor(ctx context.Context) error {
	if p.inherited[controlConnName] == nil {
		return nil
	}

	version := versionOf(ctx, fmt.Sprintf("/proc/%d/exe", os.Getppid()))
	if release.Check(release.Announcement{Version: version}) != nil {
		return fmt.Errorf("no hot restart from %s, %w: stop the peer and start it again; in a cluster, stop all peers first", version, release.ErrTooOld)
	}

	return nil
}

// versionOf returns the version of a binary of srsx, or "". It runs no other program, such as the shell of a wrapper.
func versionOf(ctx context.Context, path string) string {
	info, err := buildinfo.ReadFile(path)
	if err != nil || info.Path != "srsx/cmd/srsx" {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()

	cmd := exec.CommandContext(ctx, path, "version")
	cmd.Env = []string{} // without the variables that select a format

	out, _ := cmd.Output() // empty after a failure

	return strings.TrimSpace(strings.TrimPrefix(string(out), "srsx "))
}
