package edge_test

import (
	"io"
	"testing"

	"srsx/proxy/edge"
)

// remote gives an output the commands p (pause), r (resume) and s (start again). Each reply is a
// command message.
func remote(o *edge.Output) {
	playback := &edge.Playback{}
	o.Playback, o.OnRead = playback, func(b []byte) ([]byte, error) {
		*playback = edge.Playback{Paused: b[0] == 'p', Restart: b[0] == 's'}
		return plain{}.Append(nil, edge.Message{Type: 20}), nil
	}
}

// press sends a command and requires that the reply is the next message.
func (w *watcher) press(t *testing.T, key byte) {
	t.Helper()
	_, _ = w.Write([]byte{key})
	if m, err := (plain{}).read(w); err != nil || m.Type != 20 {
		t.Fatalf("after %c came a message of type %d, %v; want the reply", key, m.Type, err)
	}
}

func (w *watcher) requireFrames(t *testing.T, from, to int) {
	t.Helper()
	for want := from; want < to; want++ {
		if got, _, err := (plain{}).nextFrame(w); err != nil || got != want {
			t.Fatalf("got frame %d, %v; want %d", got, err, want)
		}
	}
}

func TestPauseHoldsTheStreamBack(t *testing.T) {
	contract(t, func(s *fixture) {
		p := publish(s.T, s.hub)
		w := s.watch(remote)
		other := s.watch(nil)
		write := func(from, to, size int) {
			for n := from; n < to; n++ {
				p.Write(checksummedFrame(n, size))
			}
			other.requireFrames(s.T, from, to)
		}
		write(0, 5, 100)
		w.requireFrames(s.T, 0, 5)
		w.press(s.T, 'p')
		write(5, 30, 100)
		w.press(s.T, 'r')
		w.requireFrames(s.T, 5, 30)
		w.press(s.T, 'p')
		w.press(s.T, 's')
		w.requireFrames(s.T, 25, 30)

		w.press(s.T, 'p')
		for n := 30; n < 330; n += 30 { // 30 MB, of which the edge keeps the last 16
			write(n, n+30, 100<<10)
		}
		w.press(s.T, 'p') // a loop reads commands before it looks at new frames, so give it one more turn
		w.press(s.T, 'r')
		if n, key, err := (plain{}).nextFrame(w); err != nil || !key || n < 165 {
			s.Errorf("a long pause ends at frame %d, %v; want a recent key frame", n, err)
		}
	})
}

func TestPausedViewerEndsWithTheStream(t *testing.T) {
	contract(t, func(s *fixture) {
		w := s.watch(remote)
		w.press(s.T, 'p')
		publish(s.T, s.hub).Close()
		w.requireEnd(s.T, io.EOF)
	})
}

func TestHeaderWaitsForTheTracks(t *testing.T) {
	contract(t, func(s *fixture) {
		begin := func(o *edge.Output) {
			o.Head = []byte{'h'}
			o.Begin = func(tracks edge.Tracks) (edge.Format, []byte) { return plain{}, []byte{byte(tracks)} }
		}
		w := s.watch(begin)
		leaving := s.watch(begin)
		requireByte := func(want byte) {
			var b [1]byte
			if _, err := w.Read(b[:]); b[0] != want {
				s.Fatalf("got %#x, %v; want %#x", b, err, want)
			}
		}
		requireByte('h')
		_ = leaving.Close()
		leaving.requireEnd(s.T, nil)
		p, _ := s.hub.Publish("s")
		for n := range 20 {
			p.Write(checksummedFrame(n, 100))
		}
		requireByte(byte(edge.Video))
		w.requireFrames(s.T, 0, 20)
	})
}
