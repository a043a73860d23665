package channel

import (
	"context"
	"errors"
	"io"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/channel/camera"
	"srsx/proxy/channel/choice"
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

// keepConnected opens an input again whenever its source has failed.
func (c *Channel) keepConnected(ctx context.Context, in *input) {
	retry := backoff(firstRetry, slowestInputRetry)
	if !in.spec.Stream.IsZero() {
		retry.Max = slowestLocalRetry
	}

	for {
		began := time.Now()
		err := panics.Call(func() error { return c.read(ctx, in) })

		c.locked(func() { in.disconnect(err) })
		if !awaitRetry(ctx, &retry, began) {
			return
		}
	}
}

// read opens a source, and fills the input's feed until the source fails.
func (c *Channel) read(ctx context.Context, in *input) error {
	ctx, hangUp := context.WithCancelCause(ctx)
	defer hangUp(nil)

	source, err := c.config.open(ctx, in.spec)
	if err != nil {
		return err
	}
	defer func() { _ = panics.Call(source.Close) }() // it was only read

	f := &feed{isFile: in.spec.File != "", room: make(chan struct{}, 1)}
	if described, ok := source.(describedSource); ok {
		f.announceSound(described.AnnouncedSound())
	}

	c.locked(func() { in.connect(time.Now(), f, hangUp) })

	return c.fill(ctx, in, source, f)
}

func (c *Channel) fill(ctx context.Context, in *input, source Source, f *feed) error {
	for {
		m, err := source.Next()
		switch {
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case errors.Is(err, io.EOF):
			return errEnded
		case err != nil:
			return err
		}

		if described, ok := source.(describedSource); ok && described.LeftOut() != f.leftOut {
			c.locked(func() { f.leftOut = described.LeftOut() })
		}

		next := c.enqueue(ctx, in, f, m)
		if file, isFile := source.(File); isFile && next != f {
			file.MoveTo(next.from)
			f = next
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
	} else if in.isCamera() {
		in.advice = camera.GeneralAdvice(cause)
	}
}

func (in *input) isCamera() bool { return camera.IsAddress(in.spec.Address.url) }

// isSlowCamera reports whether the first attempt at a camera still runs, although other inputs would have failed by now.
func (in *input) isSlowCamera() bool {
	return in.isCamera() && in.health == choice.Failing && in.failure == "" && !in.format.isKnown()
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
