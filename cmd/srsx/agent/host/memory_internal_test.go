package host

import (
	"testing"
	"testing/fstest"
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
