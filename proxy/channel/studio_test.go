package channel_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/media/splice"
	"srsx/test/kit/proxytest"
)

// The tests run on a fake clock, in a studio that imitates encoders and servers.

const (
	second      = time.Second
	ms          = time.Millisecond
	pictureTime = 40 // ms
	soundTime   = 20 // ms
	gopTime     = 2 * second
	srsBatch    = 360 * ms
)

// encoder makes frames that carry its name and their own time.
type encoder struct {
	name               string
	gop                time.Duration // default gopTime
	batch              time.Duration // between deliveries; default: each frame at once
	sound              string        // the configuration of AAC; default: 44.1 kHz stereo
	hevc, mp3          bool
	noPicture, noSound bool
	bFrames, openGOP   bool
	stamp              func(at uint32) uint32 // its timestamps; default: the time itself

	// Guarded by studio.mu.
	started  time.Time
	frozen   bool
	ends     int
	opened   int
	lost     uint8    // the type of the frames that it no longer sends
	thinFrom uint32   // from this time on, its uplink carries two thirds of the frames; 0: never
	standIn  *encoder // sends in its place, on the same connections
}

func (e *encoder) videoHeader() []byte {
	if e.hevc {
		return []byte("\x90hvc1" + e.name)
	}
	sps := "\x67" + e.name
	return []byte("\x17\x00\x00\x00\x00\x01\x42\x00\x1e\xff\xe1\x00" + string(rune(len(sps))) + sps + "\x01\x00\x02\x68\xce")
}

func (e *encoder) audioHeader() []byte {
	return []byte("\xaf\x00" + cmp.Or(e.sound, "\x12\x10") + "\x00" + e.name)
}

func (e *encoder) headers() (all []splice.Message) {
	all = append(all, splice.Message{Type: splice.Data, Data: []byte("\x02\x00\x0aonMetaData" + e.name)})
	if !e.noPicture {
		all = append(all, splice.Message{Type: splice.Video, Data: e.videoHeader()})
	}
	if !e.noSound && !e.mp3 {
		all = append(all, splice.Message{Type: splice.Audio, Data: e.audioHeader()})
	}
	return all
}

func (e *encoder) gopMS() uint32 { return uint32(cmp.Or(e.gop, gopTime) / ms) }

// delay returns how much later a picture is shown than it is decoded.
func (e *encoder) delay(at uint32) uint32 {
	n := at % e.gopMS() / pictureTime
	switch {
	case e.openGOP && n == 0:
		return 3 * pictureTime
	case e.openGOP && n <= 2: // shown before the key frame
		return 0
	case e.openGOP:
		return pictureTime
	case !e.bFrames:
		return 0
	case n == 0, n == 49:
		return pictureTime
	case n%3 == 1:
		return 3 * pictureTime
	default:
		return 0
	}
}

// framesAt returns the frames of a multiple of soundTime.
func (e *encoder) framesAt(at uint32) (frames []splice.Message) {
	stamp := at
	if e.stamp != nil {
		stamp = e.stamp(at)
	}
	label := binary.BigEndian.AppendUint32([]byte("<"+e.name+">"), at)
	if !e.noPicture && at%pictureTime == 0 {
		head := []byte{0x27, 1, 0, 0, byte(e.delay(at))}
		if e.hevc {
			head = []byte("\xa3hvc1")
		}
		if at%e.gopMS() == 0 {
			head[0] -= 0x10
		}
		unit := append(binary.BigEndian.AppendUint32(nil, uint32(1+len(label))), 0x01)
		frames = append(frames, splice.Message{Type: splice.Video, Timestamp: stamp, Data: slices.Concat(head, unit, label)})
	}
	if !e.noSound {
		head := "\xaf\x01"
		if e.mp3 {
			head = "\x2f\xff\xfb\x90\x00"
		}
		frames = append(frames, splice.Message{Type: splice.Audio, Timestamp: stamp, Data: append([]byte(head), label...)})
	}
	return slices.DeleteFunc(frames, func(m splice.Message) bool { return m.Type == e.lost })
}

// connection is a [channel.Source]. A live one starts at the last key frame, as at SRS.
type connection struct {
	ctx     context.Context //nolint:containedctx // bounds Next
	studio  *studio
	encoder *encoder
	isFile  bool
	ends    int
	started time.Time
	next    uint32
	pending []splice.Message
}

func (c *connection) Close() error { return nil }

func (c *connection) MoveTo(timestamp uint32) {
	gop := c.encoder.gopMS()
	c.next = (timestamp + gop - 1) / gop * gop
	c.pending = c.encoder.headers()
}

func (c *connection) Next() (splice.Message, error) {
	for len(c.pending) == 0 {
		err := c.fetch()
		if err != nil {
			return splice.Message{}, err
		}
	}
	m := c.pending[0]
	c.pending = c.pending[1:]
	return m, nil
}

func (c *connection) fetch() error {
	e := c.encoder
	if c.isFile {
		c.pending = e.framesAt(c.next)
		c.next += soundTime
		return nil
	}
	if !c.started.IsZero() || c.next > 0 {
		select {
		case <-c.ctx.Done():
			return c.ctx.Err()
		case <-time.After(cmp.Or(e.batch, soundTime*ms)):
		}
	}
	c.studio.mu.Lock()
	defer c.studio.mu.Unlock()
	if e.ends != c.ends {
		return io.EOF
	}
	if e.started.IsZero() || e.frozen {
		c.next = max(c.next, 1)
		return nil
	}
	now := uint32(time.Since(e.started) / ms)
	if e.thinFrom > 0 && now > e.thinFrom {
		now -= (now - e.thinFrom) / 3
	}
	if !c.started.Equal(e.started) {
		c.started = e.started
		c.next = now - now%e.gopMS()
		c.pending = cmp.Or(e.standIn, e).headers()
	}
	for ; c.next <= now; c.next += soundTime {
		c.pending = append(c.pending, cmp.Or(e.standIn, e).framesAt(c.next)...)
	}
	return nil
}

// arrival is a message that a server has got.
type arrival struct {
	splice.Message
	at time.Time
}

// label returns the encoder and the time of a frame. Silence has none.
func (a arrival) label() (name string, at uint32, ok bool) {
	start := bytes.IndexByte(a.Data, '<')
	end := len(a.Data) - 5
	if start < 0 || end <= start || a.Data[end] != '>' {
		return "", 0, false
	}
	return string(a.Data[start+1 : end]), binary.BigEndian.Uint32(a.Data[end+1:]), true
}

// server takes one publisher at a time. The studio's lock guards it.
type server struct {
	refusal error
	stalled bool
	kicks   int

	busy                   bool
	attempts               []time.Time
	publishes, unpublishes int
	got                    []arrival
	starts                 []int // index in got of each connection
}

type sink struct {
	ctx    context.Context //nolint:containedctx // interrupts Write
	studio *studio
	server *server
	kicks  int
}

func (s *sink) Write(messages []splice.Message) error {
	for isStalled := true; ; time.Sleep(100 * ms) {
		s.studio.do(func() { isStalled = s.server.stalled })
		if !isStalled || s.ctx.Err() != nil {
			break
		}
	}
	s.studio.mu.Lock()
	defer s.studio.mu.Unlock()
	if s.kicks != s.server.kicks || s.ctx.Err() != nil {
		return errors.New("broken pipe")
	}
	for _, m := range messages {
		s.server.got = append(s.server.got, arrival{m, time.Now()})
	}
	return nil
}

func (s *sink) Unpublish() error {
	s.studio.do(func() { s.server.unpublishes++ })
	return nil
}

func (s *sink) Close() error {
	s.studio.do(func() { s.server.busy = false })
	return nil
}

type studio struct {
	t   *testing.T
	log proxytest.Log

	answersEarly, runsOnlyHere bool          // see channel.Config
	wakeTime                   time.Duration // of cameras

	mu       sync.Mutex
	encoders map[string]*encoder
	servers  map[string]*server // by host; the origin has none
	switches []channel.Switch
}

// inStudio runs a test with some encoders, which do not send yet.
func inStudio(t *testing.T, encoders []*encoder, test func(*studio)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &studio{t: t, encoders: make(map[string]*encoder), servers: make(map[string]*server)}
		for _, e := range encoders {
			s.encoders[e.name] = e
		}
		test(s)
	})
}

func usual() []*encoder {
	return []*encoder{{name: "main", batch: srsBatch, bFrames: true}, {name: "backup", batch: srsBatch}, {name: "slate"}}
}

func (s *studio) do(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

// send starts encoders from their first frame.
func (s *studio) send(names ...string) {
	for _, name := range names {
		s.do(func() {
			s.encoders[name].started = time.Now()
			s.encoders[name].frozen = false
		})
	}
}

// replace starts another encoder under a name. As at SRS, players keep their connections.
func (s *studio) replace(name, other string) {
	s.do(func() {
		s.encoders[name].standIn = s.encoders[other]
		s.encoders[name].started = time.Now()
		s.encoders[name].frozen = false
	})
}

func (s *studio) freeze(name string) { s.do(func() { s.encoders[name].frozen = true }) }

// stall holds back an encoder's frames for some time. None is lost.
func (s *studio) stall(name string, d time.Duration) {
	s.freeze(name)
	time.Sleep(d)
	s.do(func() { s.encoders[name].frozen = false })
}

// lose stops the frames of one type, or of none for 0.
func (s *studio) lose(name string, messageType uint8) {
	s.do(func() { s.encoders[name].lost = messageType })
}

// end closes an encoder's connections.
func (s *studio) end(name string) {
	s.freeze(name)
	s.do(func() { s.encoders[name].ends++ })
}

func (s *studio) server(host string) (found *server) {
	s.do(func() {
		found = cmp.Or(s.servers[host], &server{})
		s.servers[host] = found
	})
	return found
}

func (s *studio) open(ctx context.Context, name string) (*connection, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.encoders[name]
	if e == nil {
		return nil, fmt.Errorf("%s is not found", name)
	}
	e.opened++
	return &connection{ctx: ctx, studio: s, encoder: e, ends: e.ends}, nil
}

func (s *studio) publish(ctx context.Context, host string) (channel.Sink, error) {
	to := s.server(host)
	s.mu.Lock()
	defer s.mu.Unlock()
	to.attempts = append(to.attempts, time.Now())
	if to.busy {
		return nil, errors.New("stream is busy")
	}
	if to.refusal != nil {
		return nil, to.refusal
	}
	to.busy = true
	to.publishes++
	to.starts = append(to.starts, len(to.got))
	return &sink{ctx: ctx, studio: s, server: to, kicks: to.kicks}, nil
}

// spec names inputs by their encoders. Those that start with "slate" are files.
func (s *studio) spec(inputs ...string) channel.Spec {
	spec := channel.Spec{Name: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "show"}}
	for _, name := range inputs {
		switch {
		case strings.HasPrefix(name, "slate"):
			spec.Inputs = append(spec.Inputs, channel.Input{File: name})
		case strings.Contains(name, "://"):
			spec.Inputs = append(spec.Inputs, input(s.t, name))
		default:
			spec.Inputs = append(spec.Inputs, input(s.t, "in/"+name))
		}
	}
	return spec
}

func input(t *testing.T, text string) channel.Input {
	t.Helper()
	in, err := channel.ParseInput(text)
	if err != nil {
		t.Fatal(err)
	}
	return in
}

func (s *studio) standby(spec channel.Spec) *channel.Channel {
	c := channel.Start(s.t.Context(), channel.Config{
		Play: func(ctx context.Context, stream lb.Stream) (channel.Source, error) { return s.open(ctx, stream.Name) },
		Fetch: func(ctx context.Context, a channel.Address) (channel.Source, error) {
			if cam, isCamera := a.Camera(); isCamera {
				return s.openCamera(ctx, cam.Host)
			}
			return s.open(ctx, strings.TrimPrefix(a.URL().Path, "/live/"))
		},
		Loop: func(path string) (channel.File, error) {
			c, err := s.open(s.t.Context(), path)
			if err == nil {
				c.isFile = true
				c.pending = c.encoder.headers()
			}
			return c, err
		},
		Publish: func(ctx context.Context, _ lb.Stream) (channel.Sink, error) { return s.publish(ctx, "") },
		Push: func(ctx context.Context, a channel.Address) (channel.Sink, error) {
			return s.publish(ctx, a.URL().Host)
		},
		AnswersEarly: func(lb.Stream) bool { return s.answersEarly },
		RunsOnlyHere: func(context.Context, lb.Stream) bool { return s.runsOnlyHere },
		OnSwitch:     func(_ lb.Stream, switched channel.Switch) { s.do(func() { s.switches = append(s.switches, switched) }) },
		Log:          slog.New(slog.NewTextHandler(&s.log, nil)),
	}, spec)
	s.t.Cleanup(func() { <-c.Done() })
	return c
}

func (s *studio) start(spec channel.Spec) *channel.Channel {
	c := s.standby(spec)
	c.TakeOver(nil)
	return c
}

// expect checks the order of the encoders at the origin, and that it saw one publication.
func (s *studio) expect(order string) recording {
	s.t.Helper()
	return s.expectIn(1, order)
}

// expectIn does that for several publications, between which viewers wait.
func (s *studio) expectIn(publications int, order string) recording {
	s.t.Helper()
	r := s.watch("")
	if r.order() != order || r.publishes != publications || r.unpublishes != 0 {
		s.t.Fatalf("the origin got %q in %d publications with %d ends; want %q in %d", r.order(), r.publishes, r.unpublishes, order, publications)
	}
	return r
}

func (s *studio) expectCauses(want ...channel.Cause) {
	s.t.Helper()
	var got []channel.Cause
	s.do(func() {
		for _, switched := range s.switches {
			got = append(got, switched.Cause)
		}
	})
	if !slices.Equal(got, want) {
		s.t.Errorf("causes of the switches: %v; want %v", got, want)
	}
}

func (s *studio) atMost(what string, got, limit time.Duration) {
	s.t.Helper()
	if got > limit {
		s.t.Errorf("%s: %s; want %s at most", what, got, limit)
	}
}

func (s *studio) expectInput(c *channel.Channel, i int, state channel.State, reason string) {
	s.t.Helper()
	if got := c.Status().Inputs[i]; got.State != state || !strings.Contains(got.Reason, reason) {
		s.t.Errorf("input %s is %s: %q; want %s: %q", got.Name, got.State, got.Reason, state, reason)
	}
}
