package edge_test

import (
	"testing"

	"srsx/proxy/edge"
	"srsx/test/kit/proxytest"
)

// trackHeader is the codec header of one HEVC track of enhanced RTMP.
func trackHeader(track, size int) edge.Message {
	m := edge.Message{Type: 9, Data: make([]byte, size)}
	copy(m.Data, []byte{0x96, 0, 'h', 'v', 'c', '1', byte(track)})
	return m
}

func TestCachedHeadersAreBoundedInBytes(t *testing.T) {
	h := edge.NewHub(0)
	p := publish(t, h)
	proxytest.RetainsAtMost(t, 4<<20, p, func() {
		for track := 1; track < 60; track++ {
			p.Write(trackHeader(track, 900<<10))
		}
	})
}

// Each new encoder makes the stream withhold the headers of the last one.
func TestWithheldHeadersAreBoundedInBytes(t *testing.T) {
	h := edge.NewHub(0)
	p := publish(t, h)
	proxytest.RetainsAtMost(t, 6<<20, p, func() {
		for track := 1; track < 60; track++ {
			p.Write(edge.Message{Type: 18, Data: append([]byte("\x02\x00\x0aonMetaData"), byte(track))})
			p.Write(trackHeader(track, 400<<10))
			p.Write(frame(0, 100))
		}
	})
}

func TestLateViewerGetsTheHeadersOfManyTracks(t *testing.T) {
	h := edge.NewHub(0)
	p := publish(t, h)
	for track := 1; track <= 60; track++ {
		p.Write(trackHeader(track, 8<<10))
	}
	p.Write(frame(0, 100))
	if got, want := len(next(t, play(t, h))), len(head())+60+1; got != want {
		t.Errorf("%d messages; want %d", got, want)
	}
}

func TestTinyMessagesCannotFillTheCachedGroup(t *testing.T) {
	empty := edge.Message{Type: 9}
	for name, repeated := range map[string][]edge.Message{
		"empty frames":       {empty, empty, empty, empty, empty, empty, empty, empty},
		"headers and frames": {trackHeader(1, 7), empty},
	} {
		t.Run(name, func(t *testing.T) {
			p := publish(t, edge.NewHub(0))
			for track := 1; track < 60; track++ {
				p.Write(trackHeader(track, 7))
			}
			p.Write(frame(0, 100))
			proxytest.RetainsAtMost(t, 24<<20, p, func() {
				for range 25_000 {
					for _, m := range repeated {
						p.Write(m)
					}
				}
			})
		})
	}
}
