package edge

import (
	"cmp"
	"context"
	"errors"
	"io"
)

// Solo is a pull for one reader. It does not linger, and it is not safe for concurrent use.
type Solo struct {
	puller *puller
	viewer *Viewer
	batch  []Message

	ctx    context.Context //nolint:containedctx // bounds Next
	stop   context.CancelCauseFunc
	ended  chan struct{} // closed after the last session
	reason error         // why the stream has ended; set before it is closed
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

	pulling, stop := context.WithCancelCause(context.WithoutCancel(ctx)) // Close ends it, as a player that leaves
	s := &Solo{ctx: ctx, puller: e.pulls.newPuller(req, into), viewer: e.hub.Play(into.publisher.stream.name), stop: stop, ended: make(chan struct{})}

	go func() {
		defer close(s.ended)

		s.reason = s.puller.run(pulling)
		into.Close()
	}()

	err = s.awaitAnswer()
	if err != nil {
		_ = s.Close() // never fails
		return nil, err
	}
	return s, nil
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

// Next returns the next message. Its errors are those of [Watcher.Next].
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
	s.batch, err = s.viewer.Next(s.ctx)
	if errors.Is(err, io.EOF) && s.ctx.Err() == nil {
		return s.reason
	}
	return err
}

// Close ends the session and waits for that. It never fails.
func (s *Solo) Close() error {
	s.stop(errNoViewers)
	<-s.ended
	s.viewer.Close()
	return nil
}
