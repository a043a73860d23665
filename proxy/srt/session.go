package srt

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/datagram"
)

var (
	errOriginEnded  = errors.New("origin ended the connection")
	errOriginGone   = errors.New("origin's port is closed")
	errOtherTracks  = errors.New("next origin has the pictures in another track")
	errClientSilent = errors.New("client is silent")
	errOriginSilent = errors.New("origin is silent")
)

// flow is a relayed connection. While it is half-open, the goroutine running open owns it. Once it
// is up, the socket readers relay its packets, and any goroutine may end it.
type flow struct {
	identity

	server  *Server
	caller  caller
	client  datagram.Path
	session proxy.Session // set before dialling

	hello      wire.Handshake // the client's conclusion
	conclusion []byte         // the same, as a packet; each leg replaces its stream ID
	arrived    time.Time

	up       atomic.Bool
	originID uint32 // that the client knows; constant once the flow is up

	doubtsPassphrase atomic.Bool // a player's last call may have failed for it
	wasReversed      atomic.Bool // media has come in the wrong direction
	clientLeft       atomic.Bool // it has sent a shutdown packet, and needs none

	// mu guards the rest. Do not send to an origin under it: a closed port calls back.
	mu                       sync.Mutex
	reply                    []byte // the first origin's conclusion, as sent to the client
	replied                  time.Time
	legs                     []*leg           // relaying, and copied on write; the client hears the first
	first                    *leg             // until the follower starts
	follower                 *follow.Follower // nil unless the flow can move
	next                     uint32           // sequence number after the newest media
	keys                     keyHistory       // copied on write
	meeting                  meeting          // nil unless a player has two legs that are not aligned yet
	clientClock, originClock clock            // as they are between the client and this peer
	clientIdle               time.Duration    // since the last packet, in whole ticks
	videoPID                 int              // that a player knows; 0: none yet
	lastPicture              time.Time        // see noteKeyFrames
	observer                 observer         // nil until the flow is up
	closed                   bool
}

// end ends an established flow. Only the first call counts.
func (f *flow) end(err error) {
	f.mu.Lock()
	ended := f.closed
	legs := f.legs
	f.closed = true
	if f.follower != nil {
		f.follower.Stop()
	}
	f.mu.Unlock()
	if ended {
		return
	}
	defer f.server.running.Done() // keep the port open until both sides are notified
	// Remove first, so that no packet follows the shutdown.
	f.server.table.remove(f, outcome{}, time.Now())
	for _, l := range legs {
		l.Close()
	}
	if !f.clientLeft.Load() {
		f.server.send(wire.AppendShutdown(nil, f.caller.id), f.client)
	}
	f.session.End(err)
}

// abort ends a flow after a panic. The session's context then stops its handshake, or calls end.
func (f *flow) abort(reason error) { f.session.End(reason) }

// resendReply answers a retransmitted conclusion.
func (f *flow) resendReply(h wire.Handshake, now time.Time) {
	f.mu.Lock()
	reply := slices.Clone(f.reply)
	replied := f.replied
	f.mu.Unlock()
	if len(reply) == 0 || h.FirstPacket != f.hello.FirstPacket {
		return
	}
	wire.Delay(reply, now.Sub(replied))
	f.server.send(reply, f.client)
}

// open connects the flow to its origin, or rejects the caller.
func (f *flow) open(ctx context.Context) {
	s := f.server
	defer s.table.endHandshake(f)
	err := panics.Call(func() (err error) {
		f.session, err = s.config.Opener.Open(ctx, f.request)
		return err
	})
	if err != nil {
		s.refusals.Log(f.request.Client, err)
		f.refuse(err)
		return
	}
	session := f.session
	s.running.Add(1)                                                        // until the flow ends
	err = panics.Call(func() error { return f.connect(session.Context()) }) //nolint:contextcheck // the session's context comes from ctx
	if err != nil {
		s.running.Done()
		session.End(err) // first, because a rejected caller may retry at once
		f.refuse(err)
		return
	}
	f.startMeasuring()
	if f.request.Movable {
		f.startFollowing()
	}
	context.AfterFunc(session.Context(), func() { f.end(context.Cause(session.Context())) }) //nolint:contextcheck // the context has ended
}

func (f *flow) refuse(err error) {
	reason := reasonOf(err)
	f.server.table.remove(f, outcome{rejected: true, reason: reason}, time.Now())
	f.server.reject(f.hello, f.client, reason)
}
