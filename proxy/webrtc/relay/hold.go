package relay

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/webrtc/ufrag"
)

const (
	holdRetry    = 5 * time.Second
	maxHolding   = 64 // concurrent attempts
	learnTimeout = 10 * time.Second
)

// hold opens a session for a flow that was signalled at another peer or before a restart. The
// session holds the stream and makes the flow visible to operators. Media does not wait for it.
func (f *flow) hold() {
	r := f.relay
	for {
		if f.tryHold() {
			return
		}
		select {
		case <-f.done:
			return
		case <-r.ctx.Done():
			return
		case <-time.After(holdRetry):
		}
	}
}

// tryHold returns false if it should be retried.
func (f *flow) tryHold() bool {
	r := f.relay
	select {
	case r.holding <- struct{}{}:
		defer func() { <-r.holding }()
	case <-f.done:
		return true
	}
	f.learn()
	request, ok := f.request()
	if !ok {
		return false
	}
	if _, o, placed := r.config.Finder.Lookup(request.Stream); !placed || o.ID != f.origin() {
		return false // acquiring would place the stream, perhaps on another origin
	}
	session, err := r.config.Opener.Open(r.ctx, request)
	switch {
	case err == nil:
	case errors.Is(err, lb.ErrLimit), errors.Is(err, proxy.ErrShutdown):
		f.end(err)
		return true
	default:
		return false
	}
	if session.Origin().ID != f.origin() {
		// The stream has moved. Keep relaying, but hold nothing.
		session.End(nil)
		return true
	}
	f.adopt(session)
	return true
}

// learn finds out what the flow's ufrag does not say.
func (f *flow) learn() {
	r := f.relay
	ctx, cancel := context.WithTimeout(r.ctx, learnTimeout)
	defer cancel()
	f.mu.Lock()
	t := f.ticket
	f.mu.Unlock()
	if !t.Stream.IsZero() {
		return
	}
	told, ok := r.lookup(ctx, t.Ufrag)
	if !ok || told.Origin != t.Origin {
		key := r.config.Key()
		route, _, valid := key.Read([]byte(t.Ufrag), time.Now())
		if !valid {
			return
		}
		if told.Stream, ok = r.streams.find(ctx, streamKey{t.Origin, route.Stream}); !ok {
			return
		}
		told.Kind, told.Publish = t.Kind, t.Publish
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ticket.Stream, f.ticket.Kind, f.ticket.Publish = told.Stream, told.Kind, told.Publish
	f.ticket.Client, f.ticket.Resource = told.Client, told.Resource
}

func (f *flow) origin() lb.OriginID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ticket.Origin
}

// streamKey is as much of a placement as fits into a ufrag.
type streamKey struct {
	origin lb.OriginID
	hash   ufrag.StreamHash
}
