package live

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/panics"
	"srsx/proxy/transport/http1"
)

// errLastChunk means that the origin has announced the end of the stream.
var errLastChunk = fmt.Errorf("last chunk: %w", io.EOF)

// outage lasts from the end of an upstream until another one brings a frame.
type outage struct {
	*edge.Outage
	reason error  // with which the session ends if none does
	last   []byte // what the player gets then
}

// retarget follows the session's targets.
func (v *viewer) retarget() {
	if v.current == nil {
		return // resume looks again
	}
	role, target := edge.RoleOf(v.session)
	if v.next != nil && role != proxy.Gone && (target == nil || target.ID != v.next.target.ID) {
		v.next.close()
		v.next = nil
	}
	switch {
	case role == proxy.Gone:
		v.upstreamEnded(v.current, proxy.ErrOriginLost)
	case target != nil && v.next == nil && !v.current.isOpaque():
		v.openNext(target, 0)
	}
}

// isOpaque reports whether the player has got bytes that no other body can continue.
func (u *upstream) isOpaque() bool { return u.socket != nil && u.splitter == nil }

func (v *viewer) openNext(target *lb.Origin, delay time.Duration) {
	v.next = v.open(edge.At(v.session, *target), delay)
	v.next.target = target
}

// open repeats the player's request in the background.
func (v *viewer) open(session proxy.Session, delay time.Duration) *upstream {
	ctx, cancel := context.WithCancel(session.Context())
	u := &upstream{cancel: cancel}
	time.AfterFunc(delay, func() {
		defer cancel()
		defer panics.Recover(session.End)
		response, err := openStream(ctx, v.server.Client, session, http1.Repeat(v.request))
		if err == nil {
			defer response.Close()
			if !isEndless(response) {
				err = refusalIn(response)
			}
		}
		v.locked(func() { //nolint:contextcheck // the session has its own context
			if err != nil {
				v.upstreamEnded(u, err) //nolint:contextcheck // the session has its own context
			} else if ctx.Err() == nil {
				u.begin(v.ext, response)
				buffered := bytes.Clone(response.Buffered())
				v.attach(u, response.Detach()) //nolint:contextcheck // the session has its own context
				v.receive(u, buffered)         //nolint:contextcheck // as above
			}
		})
	})
	return u
}

// changeOver replaces the current upstream by the next one.
func (v *viewer) changeOver() {
	v.current.close()
	v.first.buffer = nil
	u := v.next
	v.current = u
	v.next = nil
	v.session.Joined(*u.target, nil)
	u.target = nil
	v.throttle()
	v.afterOutput(v.out.switchTo(&u.body, &u.lead))
	go v.locked(v.retarget) // the stream may have moved again
}

func (v *viewer) upstreamEnded(u *upstream, cause error) {
	u.close()
	switch {
	case u == v.next && (errors.Is(cause, errTracks) || errors.Is(cause, lb.ErrNotFound)):
		v.openNext(u.target, edge.RetryDelay)
	case u == v.next:
		v.next = nil
		v.session.Joined(*u.target, cause)
	case u != v.current:
	case u.isOpaque():
		last, reason := v.ending(u, cause)
		v.finish(reason, last)
	case v.next != nil && v.next.lead.complete:
		v.changeOver()
	default:
		v.failOver(cause)
	}
}

// ending returns how the session ends if nothing follows an upstream.
func (v *viewer) ending(u *upstream, cause error) (last []byte, reason error) {
	switch {
	case errors.Is(cause, proxy.ErrOriginLost):
		return nil, cause
	case !errors.Is(cause, io.EOF) || (u.chunked && !errors.Is(cause, errLastChunk)):
		return nil, http1.OriginFailure(cause)
	case !v.out.spliced && (u.chunked || !v.out.flowing):
		last = v.out.framed(u.held()) // such as a PES packet without a length
	}
	if v.out.chunked {
		last = append(last, http1.LastChunk...)
	}
	return last, nil
}

// failOver looks for an upstream in place of the current one.
func (v *viewer) failOver(cause error) {
	if v.outage == nil {
		v.beginOutage(cause)
	}
	v.next.close()
	v.current = nil
	v.next = nil
	v.first.buffer = nil
	_ = v.out.switchTo(&body{}, &lead{}) // there is nothing to read yet
	switch {
	case errors.Is(cause, errTracks):
		cause = lb.ErrNotFound // not all of the stream is there yet
	case errors.Is(cause, io.EOF) && !errors.Is(cause, errLastChunk):
		cause = errLost
	}
	go v.resume(v.outage, cause)
}

func (v *viewer) beginOutage(cause error) {
	o := &outage{}
	o.last, o.reason = v.ending(v.current, cause)
	o.Outage = edge.NewOutage(v.session, func() {
		v.locked(func() {
			if v.outage == o {
				v.finish(o.reason, o.last)
			}
		})
	})
	v.outage = o
}

// resume asks the router for an origin, which may block, and then takes the lock.
func (v *viewer) resume(o *outage, cause error) {
	defer panics.Recover(v.session.End)
	err := o.Retry(v.session.Context(), cause)
	v.locked(func() {
		switch {
		case err == nil:
			v.current = v.open(v.session, 0)
			v.retarget()
		case errors.Is(err, cause):
			v.finish(o.reason, o.last)
		default:
			v.finish(fmt.Errorf("%w, and then: %w", http1.OriginFailure(cause), err), nil)
		}
	})
}

func (v *viewer) endOutage() {
	if v.outage != nil {
		v.outage.End()
		v.outage = nil
	}
}
