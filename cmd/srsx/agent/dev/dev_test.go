package dev_test

import (
	"testing"

	"srsx/cmd/srsx/agent/dev"
	"srsx/cmd/srsx/config"
)

func TestOnlyALonePeerGetsTheChannel(t *testing.T) {
	for name, c := range map[string]struct {
		settings *config.Config
		want     bool
	}{
		"alone":   {&config.Config{Dev: true, LB: "memory"}, true},
		"no -dev": {&config.Config{LB: "memory"}, false},
		"Raft":    {&config.Config{Dev: true, LB: "raft"}, false},
		"Redis":   {&config.Config{Dev: true, LB: "redis"}, false},
	} {
		if got := dev.HasChannel(c.settings, c.settings); got != c.want {
			t.Errorf("%s: HasChannel = %v; want %v", name, got, c.want)
		}
	}
}
