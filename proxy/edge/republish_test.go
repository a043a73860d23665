package edge_test

import (
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/edge"
)

// encoder sends headers, then frames in real time.
type encoder struct {
	headers []edge.Message
	video   bool
	audio   byte // first byte of its frames; 0: none
}

const aac = 0xaf

func (e encoder) send(to *feed, from, until int) {
	for _, m := range e.headers {
		to.messages <- m
	}
	for n := from; n < until; n++ {
		if e.video {
			to.messages <- numbered(n)
		}
		if e.audio != 0 {
			to.messages <- edge.Message{Type: 8, Timestamp: uint32(n * 40), Data: []byte{e.audio, 1}}
		}
		time.Sleep(40 * time.Millisecond)
	}
}

// requireStart checks the tracks and headers that a new viewer gets, and that no frame is older than from.
func requireStart(t *testing.T, w *edge.Watcher, tracks edge.Tracks, headers []edge.Message, from int) {
	t.Helper()
	defer w.Close()
	if got, err := w.Tracks(t.Context()); got != tracks {
		t.Errorf("tracks = %d, %v; want %d", got, err, tracks)
	}
	var got []edge.Message
	for _, m := range next(t, w.Viewer) {
		switch {
		case m.Type == 18 && m.Timestamp != 0:
			t.Errorf("metadata at %d; want 0", m.Timestamp)
		case m.Data[1] == 0:
			got = append(got, edge.Message{Type: m.Type, Data: m.Data})
		case m.Timestamp < uint32(from*40):
			t.Fatalf("got an old frame, at %d", m.Timestamp)
		}
	}
	if !reflect.DeepEqual(got, headers) {
		t.Errorf("headers = %v; want %v", got, headers)
	}
}

func TestLateViewerGetsOnlyTheNewEncoder(t *testing.T) {
	type list = []edge.Message
	old := head()
	meta := edge.Message{Type: 18, Data: []byte("\x02\x00\x0aonMetaData\x06")}
	video := old[1]
	audio := old[2]
	both := edge.Audio | edge.Video
	for name, test := range map[string]struct {
		gap     time.Duration
		next    encoder
		frames  int
		tracks  edge.Tracks
		headers list
	}{
		"the same":              {time.Second, encoder{old, true, aac}, 5, both, old},
		"no sound":              {time.Second, encoder{list{meta, video}, true, 0}, 5, edge.Video, list{meta, video}},
		"no sound, at once":     {0, encoder{list{meta, video}, true, 0}, 5, edge.Video, list{meta, video}},
		"no pictures":           {time.Second, encoder{list{meta, audio}, false, aac}, 5, edge.Audio, list{meta, audio}},
		"no metadata":           {time.Second, encoder{list{video, audio}, true, aac}, 5, both, list{video, audio}},
		"header without sound":  {time.Second, encoder{old, true, 0}, 5, edge.Video, old},
		"only new metadata":     {0, encoder{list{meta}, true, aac}, 5, both, list{meta, video, audio}},
		"only a new resolution": {0, encoder{list{meta, video}, true, aac}, 5, both, list{meta, video, audio}},
		"sound stops":           {0, encoder{nil, true, 0}, 150, edge.Video, old[:2]},
		"pictures stop":         {0, encoder{nil, false, aac}, 300, edge.Audio, list{old[0], audio}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				defer watch(t, e).Close()
				encoder{old, true, aac}.send(up.last(), 0, 50)
				time.Sleep(test.gap)
				test.next.send(up.last(), 50, 50+test.frames)
				requireStart(t, watch(t, e), test.tracks, test.headers, 50)
			})
		})
	}
}

// An upstream that shows signs of life is not asked again, and its old frames are not served.
func TestViewerBetweenTwoEncodersGetsNothingOld(t *testing.T) {
	for name, test := range map[string]struct {
		next    encoder
		tracks  edge.Tracks
		headers []edge.Message
	}{
		"another encoder": {encoder{head()[1:2], true, 0}, edge.Video, head()[1:2]},
		"only a stall":    {encoder{nil, true, aac}, edge.Audio | edge.Video, head()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, up := startEdge(t)
				defer watch(t, e).Close()
				encoder{head(), true, aac}.send(up.last(), 0, 50)
				for range 60 {
					up.last().messages <- edge.Message{}
					time.Sleep(time.Second)
				}
				w := watch(t, e)
				test.next.send(up.last(), 50, 55)
				requireStart(t, w, test.tracks, test.headers, 50)
				if _, asked := up.count(); asked != 1 {
					t.Errorf("upstream was asked %d times; want once", asked)
				}
			})
		})
	}
}

func TestAnnouncedSoundMayStartLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		var sending sync.WaitGroup
		defer sending.Wait()
		sending.Go(func() {
			time.Sleep(time.Minute)
			encoder{head(), true, 0}.send(up.last(), 0, 20)
			encoder{nil, true, aac}.send(up.last(), 20, 21)
		})
		requireStart(t, w, edge.Audio|edge.Video, head(), 0)
		if _, asked := up.count(); asked != 1 {
			t.Errorf("upstream was asked %d times for a waiting viewer; want once", asked)
		}
	})
}

// MediaMTX sends the headers and the sound at once, and pictures only from the next key frame.
func TestPictureMayStartAGroupAfterItsHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)

		var sending sync.WaitGroup
		defer sending.Wait()
		sending.Go(func() {
			encoder{head(), false, aac}.send(up.last(), 0, 100)
			encoder{nil, true, aac}.send(up.last(), 100, 101)
		})

		if tracks, err := w.Tracks(t.Context()); tracks != edge.Audio|edge.Video {
			t.Errorf("tracks = %v, %v; want both", tracks, err)
		}
	})
}

func TestHeaderInsideAGroupKeepsTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		defer watch(t, e).Close()
		encoder{head(), true, 0}.send(up.last(), 0, 5)
		time.Sleep(time.Second)
		encoder{head()[1:2], true, 0}.send(up.last(), 5, 10)
		requireStart(t, watch(t, e), edge.Video, append(head(), head()[1]), 0)
	})
}

func TestClipThatIsPublishedAgainIsNoDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, up := startEdge(t)
		w := watch(t, e)
		defer w.Close()
		up.last().send(0, 40, 0)
		frames(t, w)
		time.Sleep(18 * time.Second)
		up.last().send(0, 50, 0)
		if got := frames(t, w); len(got) != 50 {
			t.Errorf("%d frames of the second run; want all 50", len(got))
		}
	})
}

func TestChannelLayoutEndsWithItsEncoder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hub := edge.NewHub(0)
		publisher, _ := hub.Publish("s") // a new hub has no other
		viewer := hub.Play("s")
		defer viewer.Close()

		for _, sent := range [][]string{{"\xaf\x00\x11\xb0", "\x94mp4a\x00\x06", "\xaf\x01a"}, {"\xaf\x00\x11\x88", "\xaf\x01b"}} {
			for _, data := range sent {
				publisher.Write(edge.Message{Type: 8, Data: []byte(data)})
			}

			if got := next(t, viewer); len(got) != len(sent) {
				t.Errorf("the viewer got %v; want only %q", got, sent)
			}
			time.Sleep(time.Second)
		}
	})
}
