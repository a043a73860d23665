//go:build full

package real

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"srsx/test/kit/clips"
)

// encoderLoop is the length of an encoder's clip. It is a whole number of GOPs and of frames of sound.
const encoderLoop = 32 * time.Second

// The states of an encoder.
const (
	sending int32 = iota
	killed        // its connection is closed
	frozen        // it is connected, and the frames of that time are lost
	cutOff        // its uplink stops within a message, and later delivers the backlog
)

// liveEncoder is an encoder that repeats a clip without end.
type liveEncoder struct {
	client

	protocol protocol
	clip     *clips.Clip
	state    atomic.Int32
	position time.Duration // in the clip
}

func newLiveEncoder(by protocol, clip *clips.Clip, path string, servers ...server) *liveEncoder {
	c := &liveEncoder{protocol: by, clip: clip}
	for _, s := range servers {
		s.path = path
		s.link = c
		c.servers = append(c.servers, s)
	}
	return c
}

func (c *liveEncoder) run(ctx context.Context) {
	c.keepConnected(ctx, func(ctx context.Context, to server) {
		if !c.awaitWhile(ctx, func(state int32) bool { return state != sending }) {
			return
		}
		send, err := (&encoder{protocol: c.protocol, clip: c.clip}).connect(ctx, to)
		if err == nil {
			c.publish(ctx, send)
		}
	})
}

// awaitWhile returns false if ctx ends first.
func (c *liveEncoder) awaitWhile(ctx context.Context, holds func(state int32) bool) bool {
	for holds(c.state.Load()) {
		if !sleep(ctx, 10*time.Millisecond) {
			return false
		}
	}
	return true
}

// publish starts at the key frame after the last frame that was due, so that a new connection repeats nothing.
func (c *liveEncoder) publish(ctx context.Context, send sender) {
	began := time.Now()
	start := (c.position + c.clip.GOP).Truncate(c.clip.GOP) % encoderLoop
	needsKey := true
	for shift := -start; ; shift += encoderLoop {
		for _, f := range c.clip.Frames {
			if f.DTS >= encoderLoop || f.DTS+shift < 0 {
				continue
			}
			c.position = f.DTS
			f.DTS += shift
			f.PTS += shift
			if !sleep(ctx, time.Until(began.Add(f.DTS))) || c.state.Load() == killed {
				return
			}
			needsKey = (needsKey && !f.Key) || c.state.Load() == frozen
			if !needsKey && send(f) != nil {
				return
			}
		}
	}
}

// DialContext opens an RTMP connection through the encoder's uplink.
func (c *liveEncoder) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := (&net.Dialer{}).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	hold := func() { c.awaitWhile(ctx, func(state int32) bool { return state == cutOff }) }
	return &uplink{Conn: conn, encoder: c, hold: hold}, nil
}

type uplink struct {
	net.Conn

	encoder *liveEncoder
	hold    func() // returns when the uplink works again
}

func (u *uplink) Write(p []byte) (int, error) {
	if u.encoder.state.Load() != cutOff {
		return u.Conn.Write(p)
	}
	half, err := u.Conn.Write(p[:len(p)/2])
	if err != nil {
		return half, err
	}
	u.hold()
	rest, err := u.Conn.Write(p[half:])
	return half + rest, err
}
