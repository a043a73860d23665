package replicated_test

import (
	"bytes"
	"testing"

	"srsx/lb"
)

// withoutRTSP returns a request as 0.6.0 understands it.
func withoutRTSP(request []byte) []byte {
	const place, count, unknown = 1, 1, 99
	if rest, found := bytes.CutPrefix(request, []byte{place, count, byte(lb.RTSP)}); found {
		return append([]byte{place, count, unknown}, rest...)
	}

	return bytes.ReplaceAll(request, []byte(`"rtsp":`), []byte(`"none":`))
}

func TestOlderLeaderServesAProtocolThatItDoesNotKnow(t *testing.T) {
	withPublisher(t, publisher("s"), func(f moveFixture) {
		f.all[0].log.older.Store(true)
		follower := f.all[1]

		x, _ := follower.Origin("x")
		x.Endpoints.RTSP = []string{"x:8554"}
		must(f.T, follower.Register(f.Context(), lb.Registration{Origin: x.Origin}))

		for _, name := range []string{"a", "b", "c", "d"} {
			w := publisher(name)
			w.Protocol = lb.RTSP
			if l := acquire(f.T, follower, w); l.Origin.ID != "x" {
				f.Errorf("%s is on %s; want the origin with RTSP", name, l.Origin.ID)
			}
		}
	})
}
