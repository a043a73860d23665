package channel

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

// Why an output ends.
var (
	errFinished  = errors.New("the stream is over")
	errContinued = errors.New("another publication continues the stream")
)

var errSlow = errors.New("it takes the media too slowly")

// output publishes a broadcast to the origin or to an address, and reconnects by itself. It reads
// from the hub as a viewer does, so it delays no other, and skips to a key frame if it lags.
type output struct {
	address Address // zero for the origin
	open    func(context.Context) (Sink, error)
	hub     *edge.Hub
	retry   jobs.Backoff
	report  func(state State, reason string)

	// These two may be nil. They return early when their context ends.
	awaitTurn  func(context.Context) // delays the first attempt
	awaitProof func(context.Context) // returns when the server has shown that it takes the stream

	answersEarly func() bool // see Config.AnswersEarly; may be nil

	started     chan struct{} // closed when the first frame is written
	done        chan struct{}
	finish      context.CancelCauseFunc // stops it after what the hub holds
	abort       context.CancelFunc
	isConnected atomic.Bool

	format         format // of the broadcast
	leavesOutSound atomic.Bool

	// Used by run only.
	viewer     *edge.Viewer // nil if it has been read from
	viewerAt   time.Time
	resume     resume
	wasDropped bool // the last connection ended within refusalTime

	mu     sync.Mutex
	status OutputStatus // guarded by mu
}

// start runs the output until it is ended, or ctx ends.
func (o *output) start(ctx context.Context, workers *sync.WaitGroup) {
	o.started = make(chan struct{})
	o.done = make(chan struct{})
	o.status = OutputStatus{Name: o.address.String(), State: Connecting, Since: time.Now()}
	if o.awaitTurn != nil {
		o.status.State = Waiting
	}
	o.subscribe()
	ctx, o.abort = context.WithCancel(ctx)
	reading, finish := context.WithCancelCause(ctx)
	o.finish = finish
	workers.Go(func() {
		defer close(o.done)
		defer o.abort()
		o.run(ctx, reading)
	})
}

// end stops the output after the frames that were written so far. It does not block.
func (o *output) end(why error) {
	o.finish(why)
	if o.isConnected.Load() {
		time.AfterFunc(closeTimeout, o.abort)
	} else {
		o.abort()
	}
}

func (o *output) subscribe() {
	o.unsubscribe()
	o.viewer = o.hub.Play("")
	o.viewerAt = time.Now()
}

func (o *output) unsubscribe() {
	if o.viewer != nil {
		o.viewer.Close()
		o.viewer = nil
	}
}

func (o *output) run(ctx, reading context.Context) {
	defer o.unsubscribe()

	if o.awaitTurn != nil {
		o.awaitTurn(reading)
		o.set(Connecting, "")
	}

	for reading.Err() == nil {
		began := time.Now()
		err := panics.Call(func() error { return o.attempt(ctx, reading) })
		if reading.Err() != nil {
			return
		}
		o.set(Down, o.address.explain(err))
		awaitRetry(reading, &o.retry, began)
	}
}

// attempt runs one connection.
func (o *output) attempt(ctx, reading context.Context) error {
	sink, err := o.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = sink.Close() }()

	began := time.Now()
	o.isConnected.Store(true)
	defer o.isConnected.Store(false)
	defer o.confirm(reading)()

	err = o.send(reading, sink)
	o.wasDropped = time.Since(began) < refusalTime
	if o.wasDropped && err != nil {
		return fmt.Errorf("%w, soon after the start; it may want a password or token, or other codecs", err)
	}
	return err
}

// confirm sets the state Sending once the server has accepted the stream. That is at once, unless the
// server is known to refuse after its answer. Call stop when the connection has ended.
func (o *output) confirm(ctx context.Context) (stop func()) {
	mayRefuse := o.wasDropped || (o.answersEarly != nil && o.answersEarly())
	if !mayRefuse {
		o.set(Sending, "")
		return func() {}
	}

	ctx, cancel := context.WithTimeout(ctx, refusalTime)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		defer panics.Recover(func(error) {})

		if o.awaitProof != nil {
			o.awaitProof(ctx)
		} else {
			<-ctx.Done()
		}
		if !errors.Is(ctx.Err(), context.Canceled) {
			o.set(Sending, "")
		}
	})

	return func() {
		cancel()
		waiting.Wait()
	}
}

// send copies the broadcast to one connection.
func (o *output) send(reading context.Context, sink Sink) error {
	if o.viewer == nil || time.Since(o.viewerAt) > maxBacklog {
		o.subscribe()
	}
	defer o.unsubscribe()

	o.resume.restart()
	for {
		batch, err := o.viewer.Next(reading)
		switch {
		case errors.Is(err, errFinished):
			return sink.Unpublish()
		case errors.Is(err, proxy.ErrSlow):
			return errSlow
		case err != nil:
			return err
		}
		batch = o.withoutRefusedSound(sink, o.prepare(batch))
		if len(batch) == 0 {
			continue
		}
		err = sink.Write(batch)
		if err != nil {
			return err
		}
		o.count(batch)
	}
}

// prepare returns what the connection gets of a batch, which it may change.
func (o *output) prepare(batch []splice.Message) []splice.Message {
	isFirst := o.resume.seeking
	batch = o.resume.filter(batch)

	isOrigin := o.address == Address{}
	if isOrigin || len(batch) == 0 {
		return batch
	}

	if isFirst {
		batch = startWithMetadata(batch)
	}
	correctMetadata(batch, o.format)

	return batch
}

// withoutRefusedSound asks for each batch, because the stream may move to another kind of origin.
func (o *output) withoutRefusedSound(sink Sink, batch []splice.Message) []splice.Message {
	limited, isLimited := sink.(LimitedSink)
	refuses := isLimited && limited.Refuses(o.format.Audio.Codec)
	o.leavesOutSound.Store(refuses)
	if !refuses {
		return batch
	}

	return slices.DeleteFunc(slices.Clone(batch), func(m splice.Message) bool { return m.Type == splice.Audio })
}

func (o *output) count(batch []splice.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.status.Bytes == 0 {
		close(o.started)
	}
	for _, m := range batch {
		o.status.Bytes += int64(len(m.Data))
	}
}

func (o *output) set(state State, reason string) {
	o.mu.Lock()
	before := o.status
	if state != before.State {
		o.status.Since = time.Now()
	}
	if state == Down {
		o.status.Failures++
	}
	o.status.State = state
	o.status.Reason = reason
	o.mu.Unlock()
	if state != before.State {
		o.report(state, reason)
	}
}

// Status returns the output's state.
func (o *output) Status() OutputStatus {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.status
}
