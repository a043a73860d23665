//go:build full

package operator_test

import (
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/redistest"
)

func TestDebugBundleShowsAFailingJob(t *testing.T) {
	redis := redistest.Start(t)
	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{"-lb", "redis"},
		Env:   map[string]string{"PROXY_REDIS_URL": "redis://" + redis.Addr},
	})

	redis.Kill()

	awaitJob(t, p, "a failed heartbeat", func(j listedJob) bool { return j.Name == "redis.heartbeat" && j.LastError != "" })
}
