package edge_test

import (
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/edge"
)

func TestTimestampJumpsAreRemoved(t *testing.T) {
	for name, jump := range map[string]uint32{
		"forwards": 3_600_000, "backwards": 1<<32 - 60_000, "over the end": 1<<32 - 60*40,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				w := watch(t, e)
				defer w.Close()
				up.last().send(0, 60, 0)
				up.last().send(60, 120, jump)
				synctest.Wait()
				last := uint32(0)
				seen := 0
				for _, m := range frames(t, w) {
					if gap := int32(m.Timestamp - last); seen > 0 && (gap <= 0 || gap > 100) {
						t.Fatalf("frame %d comes %d ms after the one before", numberOf(m), gap)
					}
					last = m.Timestamp
					seen++
				}
				if seen != 120 {
					t.Errorf("%d frames; want all 120", seen)
				}
			})
		})
	}
}

// A viewer that joins after a codec change in mid-group gets each frame after its own header.
func TestCodecChangeKeepsHeadersInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		early := watch(t, e)
		defer early.Close()
		up.last().send(0, 30, 0)
		other := edge.Message{Type: 9, Data: []byte{0x17, 0, 2}}
		up.last().messages <- other
		synctest.Wait()
		late := watch(t, e)
		defer late.Close()
		for n := 50; n < 55; n++ {
			up.last().messages <- numbered(n)
		}
		synctest.Wait()
		for name, w := range map[string]*edge.Watcher{"early": early, "late": late} {
			codec := byte(0)
			for _, m := range next(t, w.Viewer) {
				switch {
				case m.Type != 9:
				case m.Data[1] == 0:
					codec = m.Data[2]
				case numberOf(m) < 50 && codec != 1, numberOf(m) >= 50 && codec != 2:
					t.Errorf("the %s viewer gets frame %d with the header of codec %d", name, numberOf(m), codec)
				}
			}
			if codec != 2 {
				t.Errorf("the %s viewer has not got the new header", name)
			}
		}
	})
}

func TestViewersWaitForTheFirstKeyFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up, monitor := startListedEdge(t)
		w := watch(t, e)
		defer w.Close()
		up.last().send(1, 24, 0)
		if got := frames(t, w); len(got) != 0 {
			t.Errorf("a viewer gets %d frames before a key frame", len(got))
		}
		if cached := monitor.Pulls()[0].Buffer; cached != 0 {
			t.Errorf("%d bytes are cached without a key frame", cached)
		}
		up.last().send(24, 30, 0)
		if got := frames(t, w); len(got) != 5 || numberOf(got[0]) != 25 {
			t.Errorf("then it gets %d frames; want the 5 from the key frame on", len(got))
		}
		up.last().end <- io.EOF
		synctest.Wait()
	})
}

// Encoders with intra refresh send one key frame or none.
func TestIntraRefreshStreamPlays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		early := watch(t, e)
		defer early.Close()
		flow := func(from, to int) {
			for n := from; n < to; n++ {
				m := numbered(n)
				m.Data[0] = 0x27
				up.last().messages <- m
				time.Sleep(40 * time.Millisecond)
			}
		}
		flow(1, 100)
		if got := frames(t, early); len(got) == 0 || numberOf(got[0]) > 80 {
			t.Errorf("the waiting viewer got %d frames after 4 s", len(got))
		}
		for _, test := range []struct {
			name     string
			from, to int
		}{{"no key frame", 125, 225}, {"one", 301, 601}} {
			up.last().end <- errors.New("reset")
			time.Sleep(time.Second)
			flow(test.from, test.to)
			if got := frames(t, early); len(got) == 0 {
				t.Errorf("after upstream was lost there are no more pictures of a stream that had %s", test.name)
			}
			up.last().messages <- numbered(test.to) // a key frame
			frames(t, early)
		}
	})
}

// Captions often have timestamp zero.
func TestDataDoesNotMoveTheClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		defer w.Close()
		const clock = 3_600_000
		up.last().send(0, 50, clock)
		for n := 50; n < 100; n++ {
			up.last().messages <- edge.Message{Type: 18, Data: []byte("\x02\x00\x0aonTextData")}
			m := numbered(n)
			m.Timestamp += clock
			up.last().messages <- m
		}
		synctest.Wait()
		data := 0
		for _, m := range next(t, w.Viewer) {
			switch {
			case m.Type == 18 && m.Data[5] == 'T':
				data++
				if m.Timestamp < clock+49*40 {
					t.Fatalf("data is at %d; want it where the stream is", m.Timestamp)
				}
			case m.Type == 9 && m.Data[1] == 1 && m.Timestamp != clock+uint32(numberOf(m))*40:
				t.Fatalf("frame %d is at %d; want %d", numberOf(m), m.Timestamp, clock+numberOf(m)*40)
			}
		}
		if data != 50 {
			t.Errorf("%d messages of data; want all 50", data)
		}
	})
}
