//go:build full

package real

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/test/kit/clips"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/srttest"
)

// absence is how long an encoder that returns stays away.
const absence = 2 * time.Second

// encoder publishes a clip in real time. Like a camera, it misses what happens while it is not
// connected, and starts each connection with a key frame and timestamps from 0.
type encoder struct {
	client

	protocol   protocol
	clip       *clips.Clip
	soundStart time.Duration // in each connection
	zero       time.Time     // when the clip's first frame was due
	leaving    atomic.Bool
	cuts       []error // the ends of connections that it did not end itself
}

// sender sends one frame. It fails once the connection has ended.
type sender func(clips.Frame) error

var errLeft = errors.New("the encoder left")

func (e *encoder) run(ctx context.Context) {
	e.keepConnected(ctx, func(_ context.Context, to server) {
		connection, disconnect := context.WithCancel(ctx)
		send, err := e.connect(connection, to)
		if err != nil {
			disconnect()
			return
		}
		err = e.publish(ctx, send)
		left := errors.Is(err, errLeft)
		if left && e.protocol == srt {
			// Closing would announce the end of the stream, so the lost connection only falls silent.
			time.AfterFunc(3*absence, disconnect)
		} else {
			disconnect()
		}
		if left {
			sleep(ctx, absence)
		} else if ctx.Err() == nil {
			e.cuts = append(e.cuts, cutBy(to, err))
		}
	})
}

func (e *encoder) publish(ctx context.Context, send sender) error {
	var position time.Duration
	if !e.zero.IsZero() {
		position = time.Since(e.zero)
	}
	frames, start := e.clip.From(position)
	began := time.Now()
	e.zero = began.Add(-start)
	for _, f := range frames {
		if !sleep(ctx, time.Until(began.Add(f.DTS))) {
			return ctx.Err()
		}
		if e.leaving.Swap(false) {
			return errLeft
		}
		if f.Track == clips.Sound && max(f.DTS, 0) < e.soundStart {
			continue
		}
		if err := send(e.clip.Fill(f)); err != nil {
			return err
		}
	}
	return errors.New("the clip is too short")
}

func (e *encoder) connect(ctx context.Context, to server) (sender, error) {
	switch e.protocol {
	case srt:
		return publishSRT(ctx, to, e.clip.Kind)
	case webRTC:
		return publishWHIP(ctx, to)
	default:
		return publishRTMP(ctx, to, e.clip.Kind)
	}
}

func dialRTMP(ctx context.Context, to server, kind clips.Kind) (*mediatest.Client, error) {
	app, _ := to.appAndName()
	target := mediatest.Target{Addr: to.RTMP, From: cmp.Or(to.link, seatOf(ctx).dialer), App: app}
	if kind.HEVC {
		target.Connect = amf0.Object{{Key: "fourCcList", Value: amf0.StrictArray{"hvc1"}}}
	}
	return mediatest.Dial(ctx, target)
}

func publishRTMP(ctx context.Context, to server, kind clips.Kind) (sender, error) {
	c, err := dialRTMP(ctx, to, kind)
	if err != nil {
		return nil, err
	}
	_, name := to.appAndName()
	err = c.Publish(name)
	if err != nil {
		return nil, err
	}
	go func() { // an error status ends the connection, as in a real encoder
		for {
			if _, err := c.NextTag(); err != nil {
				c.Close()
				return
			}
		}
	}()
	tagger := clips.Tagger{Kind: kind}
	return func(f clips.Frame) error {
		for _, tag := range tagger.Tags(f) {
			if err := c.WriteTag(tag); err != nil {
				return err
			}
		}
		return nil
	}, nil
}

// srtPayload is seven packets of MPEG-TS, as encoders send.
const srtPayload = 7 * 188

// srtQueue waits while the send queue is full, as libsrt does. gosrt reports that as the end of the connection.
type srtQueue struct {
	conn   io.Writer
	closed <-chan error
}

func (q srtQueue) Write(p []byte) (sent int, _ error) {
	for sent < len(p) {
		n, err := q.conn.Write(p[sent:min(sent+srtPayload, len(p))])
		sent += n
		if err == nil {
			continue
		}

		select {
		case cause := <-q.closed:
			return sent, errors.Join(err, cause)
		case <-time.After(time.Millisecond):
		}
	}

	return sent, nil
}

func publishSRT(ctx context.Context, to server, kind clips.Kind) (sender, error) {
	conn, err := callSRT(ctx, to, srttest.Publish(to.stream()))
	if err != nil {
		return nil, err
	}
	// SRS accepts every call, and closes it a moment later if it refuses the stream.
	closed := make(chan error, 1)
	go func() { closed <- copyAll(io.Discard, conn) }()
	select {
	case err = <-closed:
		return nil, err
	case <-time.After(500 * time.Millisecond):
	}
	messages := bufio.NewWriterSize(srtQueue{conn, closed}, srtPayload)
	writer, err := clips.NewTSWriter(messages, kind)
	if err != nil {
		return nil, err
	}
	return func(f clips.Frame) error { return errors.Join(writer.Write(f), messages.Flush()) }, nil
}
