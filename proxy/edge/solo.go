package edge

import (
	"cmp"
	"context"
	"errors"
	"io"

	"srsx/proxy/panics"
)

// Solo is a pull for one reader that has a retry loop of its own. It opens a session only when it is read, and
// does not linger. It is not safe for concurrent use.
type Solo struct {
	puller *puller
	viewer *Viewer
	batch  []Message

	ctx     context.Context //nolint:containedctx // bounds Next
	session context.Context //nolint:containedctx // also ends with an interruption; nil between two sessions
	stop    context.CancelCauseFunc
	ended   chan struct{} // closed after the session
	reason  error         // why the stream has ended; set before it is closed
}

// OpenSolo requests a stream, and returns once upstream has accepted. ctx also bounds [Solo.Next]. The caller
// must close the result.
func OpenSolo(ctx context.Context, config Config, req Request) (*Solo, error) {
	e := NewEdge(config)
	req.Upstream = cmp.Or(req.Upstream, req.Stream)
	req = e.pulls.withLogin(req, "")
	into, err := e.newHubStream(req)
	if err != nil {
		return nil, err
	}

	s := &Solo{ctx: ctx, puller: e.pulls.newPuller(req, into), viewer: e.hub.Play(into.publisher.stream.name)}
	s.startSession(ctx)

	err = s.awaitAnswer()
	if err != nil {
		_ = s.Close() // never fails
		return nil, err
	}
	return s, nil
}

func (s *Solo) startSession(ctx context.Context) {
	session, interrupt := context.WithCancelCause(ctx)
	ctx, stop := context.WithCancelCause(context.WithoutCancel(ctx)) // Close ends it, as a player that leaves
	s.session = session
	s.ended = make(chan struct{})
	s.stop = func(cause error) {
		stop(cause)
		interrupt(cause)
		<-s.ended
	}

	go func() {
		defer close(s.ended)

		err := panics.Call(func() error { return s.puller.attempt(ctx) })
		if _, goesOn := errors.AsType[InterruptedError](err); goesOn {
			interrupt(err)
			return
		}

		s.reason = err
		s.puller.into.Close()
	}()
}

func (s *Solo) awaitAnswer() error {
	select {
	case <-s.ctx.Done():
		return context.Cause(s.ctx)
	case <-s.puller.answered:
		return nil
	case <-s.ended:
		if s.puller.accepted {
			return nil
		}
		return s.reason
	}
}

// Next returns the next message. After an [InterruptedError], a further call opens a new session, which
// continues the timestamps and repeats no frame. Other errors are those of [Watcher.Next].
func (s *Solo) Next() (Message, error) {
	if len(s.batch) == 0 {
		err := s.fill()
		if err != nil {
			return Message{}, err
		}
	}

	m := s.batch[0]
	s.batch = s.batch[1:]
	return m, nil
}

func (s *Solo) fill() (err error) {
	if s.session == nil {
		s.startSession(s.ctx)
	}

	s.batch, err = s.viewer.Next(s.session)
	if _, goesOn := errors.AsType[InterruptedError](err); goesOn {
		s.stop(err)
		s.session = nil
	}
	if errors.Is(err, io.EOF) && s.ctx.Err() == nil {
		return s.reason
	}
	return err
}

// Close ends the session and waits for that. It never fails.
func (s *Solo) Close() error {
	s.stop(errNoViewers)
	s.puller.into.Close()
	s.viewer.Close()
	return nil
}
