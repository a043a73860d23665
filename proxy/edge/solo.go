package edge

import (
	"context"

	"srsx/proxy"
)

// Solo is a pull for one reader. It does not linger, and it is not safe for concurrent use.
type Solo struct {
	edge    *Edge // has no other viewer
	watcher *Watcher
	batch   []Message
	ctx     context.Context //nolint:containedctx // bounds Next
}

// OpenSolo requests a stream, and returns once upstream has accepted. ctx also bounds [Solo.Next]. The caller
// must close the result.
func OpenSolo(ctx context.Context, permit *proxy.Permit, config Config, req Request) (*Solo, error) {
	e := NewEdge(config)
	e.pulls.config.isSolo = true

	watcher, err := e.Watch(ctx, permit, req)
	if err != nil {
		e.pulls.drain()
		e.pulls.running.Wait()
		return nil, err
	}

	return &Solo{edge: e, watcher: watcher, ctx: ctx}, nil
}

// Next returns the next message. Its errors are those of [Watcher.Next].
func (s *Solo) Next() (Message, error) {
	if len(s.batch) == 0 {
		batch, err := s.watcher.Next(s.ctx)
		if err != nil {
			return Message{}, err
		}

		s.batch = batch
	}

	m := s.batch[0]
	s.batch = s.batch[1:]
	return m, nil
}

// Close ends the session and waits for that. It never fails.
func (s *Solo) Close() error {
	s.edge.pulls.drain()
	s.watcher.Close()
	s.edge.pulls.running.Wait()

	return nil
}
