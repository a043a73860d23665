//go:build full

package e2e

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/waittest"
)

const (
	frameTime   = time.Second / videoRate
	groupFrames = 2 * videoRate // from one key frame of a camera to the next
)

// camera is an encoder that never reconnects. It sends numbered pictures and sound.
type camera struct {
	*mediatest.Client

	name  string
	sent  atomic.Uint32         // number of the last picture
	ended atomic.Pointer[error] // why the connection ended
	pause func()                // stops sending and leaves the connection open
}

// startCamera publishes until the test ends. Its first picture has the number first.
func startCamera(t *testing.T, addr, name string, first uint32) *camera {
	t.Helper()
	client, err := mediatest.Dial(t.Context(), live(addr))
	if err == nil {
		err = client.Publish(name)
	}
	if err != nil {
		t.Fatalf("publish %s: %v", name, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	c := &camera{Client: client, name: name, pause: func() { cancel(); sending.Wait() }}
	c.sent.Store(first)
	t.Cleanup(c.pause)
	sending.Go(func() { c.send(ctx, first) })
	go func() {
		for {
			if _, err := c.NextTag(); err != nil {
				c.ended.Store(&err)
				return
			}
		}
	}()
	return c
}

func (c *camera) send(ctx context.Context, first uint32) {
	pattern := mediatest.NewPattern(c.name)
	pattern.Group = groupFrames
	pattern.Skip(time.Duration(first) * frameTime)
	tick := time.NewTicker(frameTime)
	defer tick.Stop()
	for n, head := first, pattern.Head(); ctx.Err() == nil; n, head = n+1, nil {
		picture := pattern.Next()
		picture.Timestamp -= first * uint32(frameTime.Milliseconds()) // each connection starts at 0
		sound := mediatest.Tag{Type: mediatest.TypeAudio, Timestamp: picture.Timestamp, Data: binary.BigEndian.AppendUint32([]byte{0xaf, 1}, n)}
		for _, tag := range append(head, picture, sound) {
			if c.WriteTag(tag) != nil {
				return // the reader reports the cause
			}
		}
		c.sent.Store(n)
		<-tick.C
	}
}

// unpublish ends the stream on purpose.
func (c *camera) unpublish(t *testing.T) {
	t.Helper()
	c.pause()
	if err := c.WriteCommand(false, "FCUnpublish", 6.0, nil, c.name); err != nil {
		t.Fatal(err)
	}
	_ = c.WriteCommand(false, "deleteStream", 7.0, nil, float64(c.Stream)) // the server may have closed
	c.Close()
}

// screen is a player that never reconnects. It checks each frame of a camera.
type screen struct {
	of    *camera
	label string

	mu   sync.Mutex
	seen screenState // guarded by mu
}

type screenState struct {
	video, audio trackState
	shown        time.Time     // of the last picture
	longest      time.Duration // between two pictures
	fault        error         // the first frame that a decoder could not use
	ended        error
}

type trackState struct {
	started           bool
	number, timestamp uint32 // of the last frame
	lost              uint32
}

func startScreen(of *camera, label string, next tags) *screen {
	s := &screen{of: of, label: of.name + " by " + label}
	name := of.name
	go func() {
		for {
			tag, err := next()
			s.mu.Lock()
			fault := s.seen.take(name, tag)
			s.seen.ended = err
			s.seen.fault = cmp.Or(s.seen.fault, fault)
			s.mu.Unlock()
			if err != nil {
				return
			}
		}
	}()
	return s
}

func (s *screen) state() screenState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen
}

// take checks a tag. Like a decoder, it starts at the first key frame.
func (s *screenState) take(stream string, tag mediatest.Tag) error {
	if tag.Type == 0 || tag.Type == mediatest.TypeData || tag.Header() || (!s.video.started && !tag.Keyframe()) {
		return nil
	}
	if tag.Type == mediatest.TypeAudio && len(tag.Data) == 6 {
		return s.audio.advance("sound", binary.BigEndian.Uint32(tag.Data[2:]), tag.Timestamp)
	}
	name, number, _ := mediatest.PatternFrame(tag)
	if name != stream {
		return fmt.Errorf("damaged or foreign frame %q", tag.Data)
	}
	if !tag.Keyframe() && number != s.video.number+1 {
		return fmt.Errorf("picture %d follows %d and is no key frame", number, s.video.number)
	}
	if s.video.started {
		s.longest = max(s.longest, time.Since(s.shown))
	}
	s.shown = time.Now()
	return s.video.advance("picture", number, tag.Timestamp)
}

// advance checks that time goes on, and by no more than the camera's own time and a second.
func (s *trackState) advance(kind string, number, timestamp uint32) error {
	if s.started {
		step := time.Duration(int32(timestamp-s.timestamp)) * time.Millisecond
		if number <= s.number || step <= 0 || step > time.Duration(number-s.number)*frameTime+time.Second {
			return fmt.Errorf("%s %d at %d ms follows %d at %d ms", kind, number, timestamp, s.number, s.timestamp)
		}
		s.lost += number - s.number - 1
	}
	s.started = true
	s.number = number
	s.timestamp = timestamp
	return nil
}

// await waits for the picture with a number. It fails if either client has lost its connection.
func (s *screen) await(t *testing.T, number uint32) {
	t.Helper()
	waittest.Within(t, time.Minute, s.label+" plays on", func() bool {
		if err := s.of.ended.Load(); err != nil {
			t.Fatalf("the encoder of %s was disconnected: %v", s.of.name, *err)
		}
		seen := s.state()
		if err := cmp.Or(seen.fault, seen.ended); err != nil {
			t.Fatalf("%s, after picture %d: %v", s.label, seen.video.number, err)
		}
		// SRS sends no sound to an FLV player that starts between a key frame and the next sound.
		mute := !seen.audio.started && strings.Contains(s.label, "FLV")
		return seen.video.number >= number && (mute || seen.audio.number >= number)
	})
}

// measure returns the lost frames and the longest pause since its last call.
func (s *screen) measure() (lost uint32, pause time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lost = s.seen.video.lost + s.seen.audio.lost
	pause = s.seen.longest
	s.seen.video.lost = 0
	s.seen.audio.lost = 0
	s.seen.longest = 0
	return lost, pause
}
