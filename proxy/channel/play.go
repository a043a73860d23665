package channel

import (
	"context"

	"srsx/proxy/edge"
	"srsx/proxy/media/splice"
)

// Play opens a stream of this cluster as an edge's pull does, so the source follows the stream from
// origin to origin. It serves [Config.Play].
func Play(ctx context.Context, config edge.Config, request edge.Request) (Source, error) {
	p := &pull{ctx: ctx}
	config.Monitor = &p.monitor
	p.edge = edge.NewEdge(config)
	var err error
	p.watcher, err = p.edge.Watch(ctx, request)
	if err != nil {
		p.awaitEnd(ctx)
		return nil, err
	}
	return p, nil
}

// pull is an edge with one viewer.
type pull struct {
	ctx     context.Context //nolint:containedctx // bounds Next
	edge    *edge.Edge
	monitor edge.Monitor
	watcher *edge.Watcher
	batch   []splice.Message
}

func (p *pull) Next() (m splice.Message, err error) {
	if len(p.batch) == 0 {
		p.batch, err = p.watcher.Next(p.ctx)
		if err != nil {
			return m, err
		}
	}
	m = p.batch[0]
	p.batch = p.batch[1:]
	return m, nil
}

func (p *pull) Close() error {
	p.watcher.Close()
	p.awaitEnd(p.ctx)
	return nil
}

// awaitEnd ends the session, which would otherwise linger for further viewers.
func (p *pull) awaitEnd(ctx context.Context) {
	p.monitor.Drain()
	ended, cancel := context.WithCancel(ctx)
	cancel()
	_ = p.edge.Run(ended) // never fails
}
