//go:build full && linux

package e2e

import (
	"context"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

func TestViewerWaitsForALostEncoderThroughARestart(t *testing.T) {
	t.Parallel()

	for backend, flags := range map[string][]string{
		"memory": nil,
		"raft":   {"-bootstrap-expect", "1"},
		"redis":  {"-lb", "redis", "-redis-url", "redis://" + redistest.Start(t).Addr},
	} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()

			p := install(t, peertest.Options{Flags: append(flags, "-publisher-grace", "1m")})
			origintest.Start(t, origintest.Config{Register: p.Register(), Interval: time.Second})
			p.AwaitOrigins(t, 1)

			connected, cut := context.WithCancel(t.Context())
			defer cut()

			first := &encoder{name: "cam000"}
			go first.attempt(connected, live(p.RTMP))
			awaitPublishing(t, []*encoder{first})

			viewers := startViewers(t, live(p.RTMP), "cam", 1)
			requireFlow(t, viewers)

			cut()
			waittest.Eventually(t, "the encoder is lost", func() bool { return strings.Contains(p.log(t), `"publisher lost"`) })
			p.restart(t)

			isPublished := func() bool { return p.Placements(t)["live/cam000"].Publishing }
			waittest.Eventually(t, "the new process has read that the stream is published", isPublished)
			if waittest.Poll(3*time.Second, func() bool { return !isPublished() }) {
				t.Error("the stream has ended within its grace")
			}

			startEncoder(t, live(p.RTMP), first.name)
			requireFlow(t, viewers)
		})
	}
}
