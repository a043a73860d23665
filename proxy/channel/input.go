package channel

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/channel/camera"
	"srsx/proxy/channel/choice"
	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

var (
	errEnded    = errors.New("the stream has ended")
	errNoAnswer = errors.New("the server sends nothing")
)

// input keeps one input connected, whether it is on air or not. The channel's lock guards it.
type input struct {
	spec    Input
	isSlate bool   // a file that ranks after a live input
	format  format // the last known; zero before the first media
	history choice.Input
	stop    context.CancelFunc

	feed      *feed                   // nil while it is not connected
	hangUp    context.CancelCauseFunc // ends the attempt that has the feed
	activeAt  time.Time               // of the last message, which need not be media
	failure   string                  // of the last attempt
	advice    string                  // on that failure; may be empty
	undecided time.Time               // until then, the lack of media is no failure
	entry     int                     // see feed.entry; valid during one step

	health choice.Health
	reason string
	since  time.Time
}

// startInput connects an input until it is stopped. The caller holds the lock.
func (c *Channel) startInput(ctx context.Context, spec Input) *input {
	now := time.Now()
	in := &input{spec: spec, undecided: now.Add(connectWait), since: now}
	ctx, in.stop = context.WithCancel(ctx)

	c.workers.Go(func() { c.keepConnected(ctx, in) })
	return in
}

// connection is the open source of an input. The zero value is closed.
type connection struct {
	ctx    context.Context //nolint:containedctx // bounds the source
	hangUp context.CancelCauseFunc
	source Source
	feed   *feed
}

// keepConnected is the one retry loop of an input. An interrupted source keeps its feed, so the input fails
// only if the silence grows too long.
func (c *Channel) keepConnected(ctx context.Context, in *input) {
	retry := backoff(firstRetry, slowestInputRetry)
	if !in.spec.Stream.IsZero() {
		retry.Max = slowestLocalRetry
	}

	var conn connection
	began := time.Now()
	for {
		err := panics.Call(func() error { return c.read(ctx, in, &conn) })
		interrupted, goesOn := errors.AsType[edge.InterruptedError](err)
		if goesOn && jobs.Sleep(ctx, interrupted.RetryAfter) {
			continue
		}

		conn.close()
		c.locked(func() { in.disconnect(err) })
		if !awaitRetry(ctx, &retry, began) {
			return
		}
		began = time.Now()
	}
}

func (c *Channel) open(ctx context.Context, in *input, conn *connection) error {
	ctx, conn.hangUp = context.WithCancelCause(ctx)
	source, err := c.config.open(ctx, in.spec)
	if err != nil {
		return err
	}

	conn.ctx = ctx
	conn.source = source
	conn.feed = &feed{isFile: in.spec.File != "", room: make(chan struct{}, 1)}
	if partial, ok := source.(partialSource); ok {
		conn.feed.leftOut = partial.LeftOut()
	}

	c.locked(func() { in.connect(time.Now(), conn.feed, conn.hangUp) })
	return nil
}

func (c *connection) close() {
	if c.source != nil {
		_ = panics.Call(c.source.Close) // it was only read
	}

	c.hangUp(nil)
	*c = connection{}
}

// read opens a connection if it is closed, and fills its feed until the source fails.
func (c *Channel) read(ctx context.Context, in *input, conn *connection) error {
	if conn.source == nil {
		err := c.open(ctx, in, conn)
		if err != nil {
			return err
		}
	}

	return c.fill(conn.ctx, in, conn) //nolint:contextcheck // it comes from ctx
}

func (c *Channel) fill(ctx context.Context, in *input, conn *connection) error {
	for {
		m, err := conn.source.Next()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return errEnded
		case err != nil:
			return err
		}

		next := c.enqueue(ctx, in, conn.feed, m)
		if file, isFile := conn.source.(File); isFile && next != conn.feed {
			file.MoveTo(next.from)
			conn.feed = next
		}
	}
}

// enqueue adds a message to a feed, and waits for room. It returns the input's feed, which is another
// one after [input.moveTo].
func (c *Channel) enqueue(ctx context.Context, in *input, f *feed, m splice.Message) (next *feed) {
	var mustWait bool
	check := func() {
		next = in.feed
		mustWait = next == f && f.isFull()
	}
	c.locked(func() {
		in.activeAt = time.Now()
		f.add(in.activeAt, m)
		check()
	})

	for mustWait && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-f.room:
		}
		c.locked(check)
	}
	return next
}

func (in *input) connect(now time.Time, f *feed, hangUp context.CancelCauseFunc) {
	in.feed = f
	in.hangUp = hangUp
	in.activeAt = now
	if in.undecided.After(now) {
		in.undecided = now.Add(minSilence)
	}
}

func (in *input) disconnect(cause error) {
	in.feed = nil
	in.undecided = time.Time{}
	in.failure = in.spec.Address.explain(cause)

	known, isKnown := errors.AsType[camera.Error](cause)
	in.advice = known.Advice
	if isKnown { // hiding a password such as "camera" in this text would give it away
		in.failure = known.Reason
	} else if strings.HasPrefix(in.spec.Address.URL().Scheme, "rtsp") {
		in.advice = camera.GeneralAdvice(cause)
	}
}

// moveTo makes a file start at a timestamp when it next goes on air.
func (in *input) moveTo(now time.Time, timestamp uint32) {
	if in.feed == nil || !in.feed.isFile {
		return
	}

	in.feed = &feed{isFile: true, from: timestamp, room: in.feed.room}
	jobs.Signal(in.feed.room)
	in.undecided = now.Add(connectWait)
	in.history = choice.Input{}
}
