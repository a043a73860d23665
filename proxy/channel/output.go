package channel

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
	"srsx/proxy/panics"
)

const (
	// closeTimeout bounds the delivery of an output's last frames.
	closeTimeout = 2 * time.Second
	// maxBacklog is how long an output keeps its place in the stream while it connects.
	maxBacklog = 2 * time.Second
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
	retry   backoff
	after   <-chan struct{} // delays the first attempt; may be nil
	report  func(state State, reason string)

	started chan struct{} // closed when the first frame is written
	done    chan struct{}
	finish  context.CancelCauseFunc // stops it after what the hub holds
	abort   context.CancelFunc

	// Used by run only.
	viewer   *edge.Viewer // nil if it has been read from
	viewerAt time.Time
	resume   resume

	mu     sync.Mutex
	status OutputStatus // guarded by mu
}

// start runs the output until it is ended, or ctx ends.
func (o *output) start(ctx context.Context, workers *sync.WaitGroup) {
	o.started = make(chan struct{})
	o.done = make(chan struct{})
	o.status = OutputStatus{Name: o.address.String(), State: Connecting, Since: time.Now()}
	if o.after != nil {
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
	if o.Status().State == Sending {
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
	if o.after != nil {
		select {
		case <-reading.Done():
			return
		case <-o.after:
			o.set(Connecting, "")
		}
	}
	for reading.Err() == nil {
		began := time.Now()
		err := panics.Call(func() error { return o.attempt(ctx, reading) })
		if reading.Err() != nil {
			return
		}
		o.set(Down, o.address.explain(err))
		o.retry.wait(reading, time.Since(began))
	}
}

// attempt runs one connection.
func (o *output) attempt(ctx, reading context.Context) error {
	sink, err := o.open(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = sink.Close() }()
	if o.viewer == nil || time.Since(o.viewerAt) > maxBacklog {
		o.subscribe()
	}
	defer o.unsubscribe()
	o.set(Sending, "")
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
		batch = o.resume.filter(batch)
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

// resume starts each connection of an output with the headers and a key frame that the connection
// before it has not sent. The hub offers the last key frame, which a recording would get twice.
type resume struct {
	hasSent bool
	latest  uint32 // highest timestamp sent

	seeking       bool
	needsKeyFrame bool             // a picture was skipped
	headers       []splice.Message // held until the first frame
}

func (r *resume) restart() { *r = resume{hasSent: r.hasSent, latest: r.latest, seeking: true} }

// filter returns the part of a batch that is to be sent.
func (r *resume) filter(batch []splice.Message) []splice.Message {
	if r.seeking {
		batch = r.seek(batch)
	}
	for _, m := range batch {
		if m.Type != splice.Data && (!r.hasSent || int32(m.Timestamp-r.latest) > 0) {
			r.hasSent = true
			r.latest = m.Timestamp
		}
	}
	return batch
}

func (r *resume) seek(batch []splice.Message) []splice.Message {
	for i, m := range batch {
		role, _ := splice.Classify(m)
		ahead := millis(m.Timestamp - r.latest)
		isNew := !r.hasSent || ahead > 0
		canStart := role == splice.KeyFrame || !r.needsKeyFrame || ahead > longestRest
		switch {
		case role == splice.Header:
			r.headers = append(r.headers, m)
		case m.Type == splice.Data:
		case isNew && canStart:
			r.seeking = false
			return slices.Concat(r.headersAt(m.Timestamp), batch[i:])
		case m.Type == splice.Video:
			r.needsKeyFrame = true
		}
	}
	return nil
}

func (r *resume) headersAt(timestamp uint32) []splice.Message {
	headers := r.headers
	r.headers = nil
	for i := range headers {
		if headers[i].Type != splice.Data {
			headers[i].Timestamp = timestamp
		}
	}
	return headers
}
