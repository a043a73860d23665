package host

import (
	"testing"
	"testing/fstest"

	"srsx/cmd/srsx/config"
)

func TestMemoryLimitComesFromTheCgroup(t *testing.T) {
	for name, c := range map[string]struct {
		cgroup string
		files  map[string]string
		want   int64
	}{
		"container":           {"0::/\n", map[string]string{"memory.max": "2048"}, 2048},
		"unit in a slice":     {"0::/a/b\n", map[string]string{"a/b/memory.max": "2048", "a/memory.max": "1024", "c/memory.max": "1"}, 1024},
		"no limit":            {"0::/a\n", map[string]string{"a/memory.max": "max"}, 0},
		"version 1":           {"5:cpu:/\n4:memory:/docker/1\n0::/\n", map[string]string{"memory/memory.limit_in_bytes": "512"}, 512},
		"version 1, no limit": {"4:memory:/\n", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712"}, 0},
		"no cgroups":          {},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.cgroup)}}
		for file, text := range c.files {
			root["sys/fs/cgroup/"+file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}

		if got := cgroupMemoryLimit(root); got != c.want {
			t.Errorf("%s: limit = %d; want %d", name, got, c.want)
		}
	}
}

func TestCacheFitsIntoTheMemoryLimit(t *testing.T) {
	const mb = 1 << 20

	for name, c := range map[string]struct {
		config             *config.Config
		limit, heap, cache int64 // MB
	}{
		"a proxy":        {&config.Config{Role: "proxy"}, 200, 144, 0},
		"a small edge":   {&config.Config{Role: "edge"}, 200, 130, 50},
		"a large edge":   {&config.Config{Role: "edge"}, 2000, 1544, 256},
		"off":            {&config.Config{Role: "edge", EdgeCache: -1}, 200, 144, 0},
		"too large":      {&config.Config{EdgeCache: 500 * mb}, 200, 130, 100},
		"large, on disk": {&config.Config{EdgeCache: 500 * mb, EdgeCacheDir: "cache"}, 200, 180, 500},
	} {
		heap, cache := divideMemory(c.limit*mb, c.config)
		if heap != c.heap*mb || cache != c.cache*mb {
			t.Errorf("%s: heap %d MB and cache %d MB; want %d and %d", name, heap/mb, cache/mb, c.heap, c.cache)
		}
	}
}
