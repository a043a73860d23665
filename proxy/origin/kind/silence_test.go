package kind

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/transport/rtmpwire"
)

func TestOnlyMediaAfterTheBurstIsLive(t *testing.T) {
	const ms = time.Millisecond

	for name, c := range map[string]struct {
		level    string
		pauses   []time.Duration // before each frame
		apiErr   error
		want     error
		wantTime time.Duration
	}{
		"no burst":                   {wantTime: 1400 * ms},
		"a burst":                    {pauses: []time.Duration{100 * ms, 0}, wantTime: 1500 * ms},
		"a late burst in two parts":  {pauses: []time.Duration{700 * ms, 600 * ms}, wantTime: 2700 * ms},
		"a burst after the question": {pauses: []time.Duration{1200 * ms}, wantTime: 2600 * ms},
		"a slow publisher":           {pauses: []time.Duration{0, 1300 * ms}, want: ErrLive, wantTime: 1300 * ms},
		"a refusal":                  {level: "error", want: ErrUnplayable},
		"an origin that hangs":       {apiErr: io.EOF, want: io.EOF, wantTime: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var sending sync.WaitGroup
				defer sending.Wait()

				near, far := net.Pipe()
				defer near.Close()

				sending.Go(func() {
					origin := rtmpwire.NewConn(far, 0)
					_ = origin.Send(rtmpwire.Command{StreamID: 1}.Status(c.level, "NetStream.Play", ""))

					for _, pause := range c.pauses {
						jobs.Sleep(t.Context(), pause)
						_ = origin.Send(&rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: 6, StreamID: 1, Body: []byte{0x17, 1}})
					}
				})

				began := time.Now()
				hadBurst, err := awaitSilence(t.Context(), rtmpwire.NewConn(near, 0), func(context.Context) error { return c.apiErr })
				if !errors.Is(err, c.want) || time.Since(began) != c.wantTime {
					t.Errorf("%v after %s; want %v after %s", err, time.Since(began), c.want, c.wantTime)
				}
				if err == nil && hadBurst != (len(c.pauses) > 0) {
					t.Errorf("hadBurst = %t", hadBurst)
				}
			})
		})
	}
}
