package srs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/transport/rtmpwire"
)

// A host that loses power closes no connection. SRS keeps its publishers for 5 to 30 s, and refuses their encoders
// meanwhile. The counters of its API move only every 3 s, so the quick way to see such a publisher is to play its stream.

// Together these leave an SRT caller time, which gives up after 3 s.
const (
	// burstTime is how long SRS may take to send a new player the headers and the last GOP, or to pass on a frame.
	burstTime = 400 * time.Millisecond // above the default of mw_latency
	quietTime = time.Second
)

var (
	errLive     = errors.New("the stream has media")
	errUnproven = errors.New("the stream cannot be played by RTMP")
)

// plainPath matches the names that every SRS reads as it lists them.
var plainPath = regexp.MustCompile(`^[\w/-]+$`)

// orphans closes such publishers. The zero value is ready, and safe for concurrent use.
type orphans struct{ disposals Disposals }

// DropOrphan closes the publisher of a stream from [Kind.Streams], if it sees that no media comes. Otherwise it returns an
// error. It takes about two seconds, after which SRS accepts the next publisher.
func (o *orphans) DropOrphan(ctx context.Context, c kind.Client, s kind.Stream) error {
	api := c.Origin.Endpoints.API[0]
	publisher := "/api/v1/clients/" + url.PathEscape(s.Publisher) // one connection, so never a later publisher

	silent, cancel := context.WithCancelCause(ctx) // ends as soon as there is a doubt
	defer cancel(nil)

	conn, err := c.Play(silent, s)
	if err != nil {
		return err
	}

	p := player{started: make(chan struct{})}
	go func() {
		defer panics.Recover(cancel)
		cancel(p.playUntilLive(conn))
	}()

	select {
	case <-p.started:
	case <-silent.Done():
	}
	jobs.Sleep(silent, burstTime+quietTime)

	var answer struct{ Client struct{ Type string } }
	err = c.JSON(silent, api, publisher, &answer)
	jobs.Sleep(silent, burstTime) // an origin that has stalled sends its frames after that answer

	err = cmp.Or(context.Cause(silent), err)
	if err != nil {
		return err
	}

	// SRS holds a short burst back. No burst at all may also mean that it does not convert SRT or WebRTC.
	usesRTMP := answer.Client.Type == "fmle-publish" || answer.Client.Type == "flash-publish"
	isPlayable := usesRTMP && plainPath.MatchString(s.Path)
	if !isPlayable && !p.hasMedia.Load() {
		return errUnproven
	}

	awaitTurn := o.disposals.Add(c.Origin.ID)
	awaitTurn(silent)

	err = c.Delete(silent, api, publisher)
	time.Sleep(2 * disposalTime) // also after an error, because SRS may have got the request

	return err
}

// player watches one stream by RTMP.
type player struct {
	started  chan struct{} // closed when the origin answers play
	hasMedia atomic.Bool
}

// playUntilLive returns errLive at the first media after the burst, or the error that ends the connection.
func (p *player) playUntilLive(conn *rtmpwire.Conn) error {
	var startedAt time.Time
	for {
		m, err := conn.ReadMessage()
		if err != nil {
			return fmt.Errorf("%w: %w", errUnproven, err)
		}

		if startedAt.IsZero() && rtmpwire.CommandName(m) == "onStatus" {
			startedAt = time.Now()
			close(p.started)
		}

		if m.Type != rtmpwire.TypeAudio && m.Type != rtmpwire.TypeVideo {
			continue
		}

		p.hasMedia.Store(true)
		if time.Since(startedAt) > burstTime {
			return errLive
		}
	}
}
