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

	"srsx/cmd/srsx/config"
	"srsx/proxy/http/hls/store"
)

// LimitMemory fits the heap and the HLS cache into the cgroup's limit, at which the kernel would kill the peer. It
// returns the size of the cache in bytes. GOMEMLIMIT takes precedence for the heap.
func LimitMemory(ctx context.Context, c *config.Config, env func(string) (string, bool), log *slog.Logger) (cache int64) {
	limit := cgroupMemoryLimit(os.DirFS("/"))
	if limit == 0 {
		return c.CacheSize()
	}

	heap, cache := divideMemory(limit, c)
	if cache < c.EdgeCache {
		log.WarnContext(ctx, "-edge-cache is reduced to half of the memory limit: raise the limit, or set -edge-cache-dir", "cache", cache)
	}

	if own, _ := env("GOMEMLIMIT"); own == "" {
		debug.SetMemoryLimit(heap)
		log.InfoContext(ctx, "memory limit", "cgroup", limit, "go_limit", heap, "cache", cache)
	}

	return cache
}

// divideMemory returns the collector's goal and the size of the cache, in bytes. A tenth of the limit stays for
// memory that Go does not count, such as socket buffers.
func divideMemory(limit int64, c *config.Config) (heap, cache int64) {
	heap = limit / 10 * 9

	switch {
	case c.CacheSize() == 0: // the listed segments take a quarter of what is left
		return heap - min(store.DefaultSize, heap/5), 0
	case c.EdgeCache <= 0:
		cache = min(c.CacheSize(), limit/4)
	case c.EdgeCacheDir == "":
		cache = min(c.EdgeCache, limit/2)
	default:
		return heap, c.EdgeCache
	}

	// Large segments are files in memory, which Go does not count. Small ones are on the heap, which must
	// therefore stay larger than the cache.
	return heap - min(cache, limit/4), cache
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
