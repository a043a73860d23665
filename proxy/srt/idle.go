package srt

import (
	"context"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/session/follow"
	"srsx/proxy/srt/wire"
)

// expire checks all flows for silence. Counting ticks keeps the clock off the packet path.
func (s *Server) expire(ctx context.Context) {
	const minTicks = 10 // in the idle timeout
	interval := min(s.config.IdleTimeout/minTicks, keepaliveInterval)

	tick := func(context.Context) {
		for _, f := range s.table.flows() {
			f.tick(interval)
		}
	}

	jobs.Run(ctx, jobs.Job{Name: "srt.expire", Every: interval, Do: jobs.Func(tick)})
}

func (f *flow) tick(interval time.Duration) {
	timeout := f.server.config.IdleTimeout
	f.mu.Lock()
	f.clientIdle += interval
	f.clientClock.fresh = false
	f.originClock.fresh = false
	clientSilent := f.clientIdle > timeout
	if f.request.Movable && f.clientIdle <= 2*keepaliveInterval { // else the origin may have given up on it
		timeout = min(timeout, maxOriginSilence)
	}
	var silent []*leg
	for _, l := range f.legs {
		if f.request.Publish && f.clientIdle == interval && wire.Distance(l.acked, f.next) > 0 {
			l.unacked += interval
		}

		l.idle += interval
		if l.idle > timeout {
			silent = append(silent, l)
		}
	}
	lacksOrigin := len(f.legs) == 0 || f.legs[0].idle > 2*keepaliveInterval
	if f.request.Movable && lacksOrigin {
		f.sustain()
	}
	lacksAcks := len(f.legs) > 0 && f.legs[0].unacked > keepaliveInterval
	f.mu.Unlock()
	if lacksAcks {
		follow.DoubtOrigin(f.session)
	}
	if clientSilent {
		f.end(errClientSilent)
	}
	for _, l := range silent {
		l.fail(errOriginSilent)
	}
}

// sustain answers for a missing origin, so that the client does not time out. It sends an ACK,
// because two gosrt sockets would echo a keepalive for ever. f.mu is held.
func (f *flow) sustain() {
	next := f.next // without an origin these packets are lost, and would fill the publisher's window
	if !f.request.Publish {
		next = f.hello.FirstPacket
	} else if len(f.legs) > 0 {
		next -= f.hello.Window // acknowledges nothing
	}
	f.server.send(wire.Ack(f.originClock.now(), f.caller.id, next, f.hello.Window), f.client)
}
