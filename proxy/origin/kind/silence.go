package kind

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/panics"
	"srsx/proxy/transport/rtmpwire"
)

// A new player first gets a burst: the headers and the last GOP. Only media after that shows that a publisher sends.
// A busy origin may begin the burst late, so each time counts from the media, and not from the request.
//
//	silent:  play   |||||  quietTime  ask the origin  frameTime
//	live:    play   |||||  |   |   |   |
//	                <--- burstTime --->

// Together these leave an SRT caller time, which gives up after 3 s.
const (
	burstTime = time.Second
	quietTime = time.Second
	// frameTime is how long an origin may take to pass on a frame. It is above the default of mw_latency at SRS.
	frameTime = 400 * time.Millisecond
)

var (
	// ErrLive means that an origin gets media of a stream.
	ErrLive = errors.New("the stream has media")
	// ErrUnplayable means that an origin does not show this peer whether it gets media.
	ErrUnplayable = errors.New("the stream cannot be played by RTMP")
)

// AwaitSilence plays a stream by RTMP, and returns nil once the origin has sent no media for 1.4 s. hadBurst says whether
// any came before. Otherwise it returns [ErrLive], [ErrUnplayable] or the cause of ctx's end.
//
// Near the end, it calls isAwake, which must fail or wait while the origin stands still.
func (c Client) AwaitSilence(ctx context.Context, s Stream, isAwake func(context.Context) error) (hadBurst bool, err error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()

	conn, err := c.Play(ctx, s)
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrUnplayable, err)
	}

	return awaitSilence(ctx, conn, isAwake)
}

func awaitSilence(ctx context.Context, conn *rtmpwire.Conn, isAwake func(context.Context) error) (hadBurst bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	p := player{started: make(chan struct{})}
	go func() {
		defer panics.Recover(cancel)
		cancel(p.playUntilLive(conn))
	}()

	select {
	case <-p.started:
	case <-ctx.Done():
	}

	for ctx.Err() == nil {
		heardAt := p.heardAt.Load()
		jobs.Sleep(ctx, quietTime-time.Since(*heardAt))
		if p.heardAt.Load() != heardAt {
			continue
		}

		err = isAwake(ctx)
		if err != nil {
			cancel(err)
		}

		isOver := jobs.Sleep(ctx, frameTime) // an origin that has stood still sends its frames after that answer
		if isOver && p.heardAt.Load() == heardAt {
			return p.hasMedia.Load(), nil
		}
	}

	return false, context.Cause(ctx)
}

// player watches one stream by RTMP.
type player struct {
	started  chan struct{}             // closed when the origin answers play
	heardAt  atomic.Pointer[time.Time] // the latest status or media
	hasMedia atomic.Bool
}

// playUntilLive returns [ErrLive] at the first media after the burst, and otherwise [ErrUnplayable].
func (p *player) playUntilLive(conn *rtmpwire.Conn) error {
	var burstAt time.Time
	for {
		m, err := conn.ReadMessage()
		if err != nil {
			return fmt.Errorf("%w: %w", ErrUnplayable, err)
		}

		isMedia := m.Type == rtmpwire.TypeAudio || m.Type == rtmpwire.TypeVideo
		command, _ := rtmpwire.ParseCommand(m)
		if command.Info(0).Text("level") == "error" {
			return ErrUnplayable
		}
		if !isMedia && command.Name != "onStatus" {
			continue
		}

		now := time.Now()
		if p.heardAt.Swap(&now) == nil {
			close(p.started)
		}
		if !isMedia {
			continue
		}

		p.hasMedia.Store(true)
		if burstAt.IsZero() {
			burstAt = now
		}
		if now.Sub(burstAt) > burstTime {
			return ErrLive
		}
	}
}
