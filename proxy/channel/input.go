package channel

import (
	"context"
	"errors"
	"io"
	"time"

	"srsx/proxy/channel/choice"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

// connectWait is how long the health of a new input is unknown while it does not answer.
const connectWait = 3 * time.Second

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
	retry := backoff{min: 100 * time.Millisecond, max: 5 * time.Second}
	if !spec.Stream.IsZero() {
		retry.max = time.Second
	}
	c.workers.Go(func() {
		for ctx.Err() == nil {
			began := time.Now()
			err := panics.Call(func() error { return c.read(ctx, in) })
			c.locked(func() {
				in.feed = nil
				in.undecided = time.Time{}
				in.failure = spec.Address.explain(err)
			})
			retry.wait(ctx, time.Since(began))
		}
	})
	return in
}

// read runs one connection to an input.
func (c *Channel) read(ctx context.Context, in *input) error {
	ctx, hangUp := context.WithCancelCause(ctx)
	defer hangUp(nil)
	source, err := c.config.open(ctx, in.spec)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }()
	f := &feed{isFile: in.spec.File != "", room: make(chan struct{}, 1)}
	c.locked(func() { in.connect(time.Now(), f, hangUp) })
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

// moveTo makes a file start at a timestamp when it next goes on air.
func (in *input) moveTo(now time.Time, timestamp uint32) {
	if in.feed == nil || !in.feed.isFile {
		return
	}

	in.feed = &feed{isFile: true, from: timestamp, room: in.feed.room}
	wake(in.feed.room)
	in.undecided = now.Add(connectWait)
	in.history = choice.Input{}
}
