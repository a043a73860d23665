// Package host fits the process to its cgroup and its service manager.
package host

import (
	"context"
	"io/fs"
	"log/slog"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// LimitMemory makes the collector work harder near the cgroup's limit, where the kernel would kill the peer.
// A tenth stays for memory that Go does not count, such as socket buffers. GOMEMLIMIT takes precedence.
func LimitMemory(ctx context.Context, env func(string) (string, bool), log *slog.Logger) {
	if own, _ := env("GOMEMLIMIT"); own != "" {
		return
	}

	limit := cgroupMemoryLimit(os.DirFS("/"))
	if limit == 0 {
		return
	}

	goal := limit / 10 * 9
	debug.SetMemoryLimit(goal)
	log.InfoContext(ctx, "memory limit", "cgroup", limit, "go_limit", goal)
}

// cgroupMemoryLimit returns the lowest limit of this process's cgroup and its ancestors in bytes, or 0 without
// one. See cgroups(7) for the format of /proc/self/cgroup.
func cgroupMemoryLimit(root fs.FS) int64 {
	var limits []int64
	text, _ := fs.ReadFile(root, "proc/self/cgroup") // other systems have none
	for line := range strings.Lines(string(text)) {
		_, rest, _ := strings.Cut(strings.TrimSpace(line), ":")
		controllers, group, _ := strings.Cut(rest, ":")
		switch {
		case controllers == "": // version 2
			limits = append(limits, readLimits(root, "sys/fs/cgroup", group, "memory.max")...)
		case slices.Contains(strings.Split(controllers, ","), "memory"):
			limits = append(limits, readLimits(root, "sys/fs/cgroup/memory", group, "memory.limit_in_bytes")...)
		}
	}

	if len(limits) == 0 {
		return 0
	}

	return slices.Min(limits)
}

// readLimits reads a file in each folder from a group up to the mount point. A container may have only the last.
func readLimits(root fs.FS, mount, group, file string) (limits []int64) {
	const unlimited = 1 << 62 // version 1 has a larger number where version 2 has "max"
	for dir := path.Join("/", group); ; dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, path.Join(mount, dir, file))
		limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
		if err == nil && limit > 0 && limit < unlimited {
			limits = append(limits, limit)
		}

		if dir == "/" {
			return limits
		}
	}
}
