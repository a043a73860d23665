package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
)

var errTurnedAway = errors.New("the server has turned the encoder away")

type role int

const (
	encoder    role = iota
	rtmpViewer      // stays at a server that has lost the publisher
	flvViewer       // is closed by it
)

const (
	stepTimeout    = 10 * time.Second // for an origin's answer, and for a write to it
	publishTimeout = 5 * time.Second  // after which a server drops a silent publisher
)

// user is an encoder or a viewer that connects again when it is cut. site.mu guards what may change.
type user struct {
	site   *site
	name   string
	role   role
	stream lb.Stream

	hasWrongKey    bool
	hasOneKeyFrame bool      // at the start of each session
	shuns          string    // a peer
	only           *sitePeer // may be nil
	query          string

	peer    string    // of its latest session
	mediaAt time.Time // when media last passed between it and a server
	on      *server   // that server

	// Since the start of the operation.
	cut            error
	longestPause   time.Duration
	slowestRefusal time.Duration
}

func (s *site) newUser(r role, stream, number int) *user {
	name := fmt.Sprintf("%s %d of s%d", [...]string{"encoder", "RTMP viewer", "FLV viewer"}[r], number, stream)

	return &user{site: s, name: name, role: r, stream: streamNamed(stream)}
}

func (u *user) run(ctx context.Context) {
	r := u.site.random.forActor(u.name)

	for pause(ctx, between(r, time.Second, 2*time.Second)) {
		at := u.site.anyPeer(r)
		for at != nil && at.host.id == u.shuns && pause(ctx, time.Millisecond) {
			at = u.site.anyPeer(r)
		}
		if u.only != nil {
			at = u.only.run()
		}
		if at == nil {
			continue
		}

		err := u.connect(ctx, at)
		if ctx.Err() == nil {
			u.site.logf("%s at %s: %v", u.name, at.host.id, err)
			u.site.locked(func() { u.cut = err })
		}
	}
}

// connect runs one session, and returns why it has ended.
func (u *user) connect(ctx context.Context, at *run) (err error) {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)

	began := time.Now()
	request := proxy.Request{
		Stream: u.stream, Protocol: lb.RTMP, Kind: "rtmp", Publish: u.role == encoder, Movable: true,
		Client: netip.MustParseAddrPort("127.0.0.1:1"), Query: u.query,
	}
	if u.role == flvViewer {
		request.Protocol = lb.HTTP
		request.Kind = "flv"
	}

	session, err := at.router.Open(ctx, request)
	if err != nil {
		u.site.locked(func() { u.slowestRefusal = max(u.slowestRefusal, time.Since(began)) })
		return err
	}
	defer func() { session.End(err) }()

	v := &visit{user: u, session: session, end: end}
	first, err := v.request(session.Context(), session) //nolint:contextcheck // it comes from ctx
	if err != nil {
		return err
	}

	follower := follow.Start(session, failover.Config{Publish: u.role == encoder, StallLimit: follow.StallLimit}, v, first)
	defer follower.Stop()

	u.site.locked(func() { u.peer = at.host.id })
	first.reportTo(follower.First())
	first.Switch()
	<-session.Context().Done()

	return context.Cause(session.Context()) //nolint:contextcheck // as above
}

// visit is one session of a user, and its [follow.Protocol].
type visit struct {
	user    *user
	session proxy.Session
	end     context.CancelCauseFunc
}

func (v *visit) End(err error) { v.end(err) }

func (v *visit) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	l, err := v.request(ctx, follow.At(v.session, origin))
	if err != nil {
		return nil, err
	}

	l.reportTo(u)

	return l, nil
}

// request asks the origin of a session for the stream.
func (v *visit) request(ctx context.Context, session proxy.Session) (*link, error) {
	conn, err := session.Dial(ctx)
	if err != nil {
		return nil, err
	}

	s := v.user.site
	c := conn.(*socket) //nolint:errcheck // the router dials no other
	l := &link{socket: c, user: v.user, session: v.session}
	s.locked(func() { c.link = l })

	c.request(func() {
		if !c.server.isMute {
			s.admit(l)
		}
	})

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	err = c.awaitAnswer(ctx)
	if errors.Is(err, errTurnedAway) {
		err = fmt.Errorf("%w: %w", proxy.ErrOriginClosed, proxy.ErrRefused)
	}
	if err != nil {
		l.Close()
		return nil, err
	}

	return l, nil
}

// link is a session's connection to a server, and a [follow.Conn]. site.mu guards what may change.
type link struct {
	*socket

	user     *user
	session  proxy.Session
	upstream *follow.Upstream // nil at first

	isAdmitted bool
	isPrepared bool
	isActive   bool      // media is passed on
	heardAt    time.Time // when the server has last read from a publisher
}

func (l *link) String() string {
	return fmt.Sprintf("%s at %s for %s", l.user.name, l.from.id, l.session.Origin().ID)
}

func (l *link) Prepare() { l.site.locked(func() { l.isPrepared = true }) }
func (l *link) Switch()  { l.site.locked(func() { l.isActive = true }) }
func (l *link) Close()   { _ = l.socket.Close() }

func (l *link) reportTo(u follow.Upstream) {
	l.site.locked(func() {
		l.upstream = &u
		l.reportEnd()
	})
}

// runMedia moves media from the encoders to the viewers, until the simulation ends.
func (s *site) runMedia() {
	for played := mediaTick; pause(s.life, mediaTick); played += mediaTick {
		s.mu.Lock()
		s.deliverDelayed()
		s.links = slices.DeleteFunc(s.links, func(l *link) bool { return l.isReleased && l.err != nil })

		for _, l := range s.links {
			if l.user.role == encoder {
				l.publish(played % gop)
			}
		}
		s.requireOneEncoderEach()

		for _, l := range s.links {
			if l.user.role != encoder {
				l.play()
			}
		}
		s.mu.Unlock()
	}
}

// The methods below need site.mu.

func (l *link) reportEnd() {
	if l.upstream != nil && l.err != nil {
		l.upstream.Ended(io.ErrUnexpectedEOF)
	}
}

func (l *link) isOpen() bool { return l.err == nil && l.upstream != nil }

func (l *link) publish(sinceKeyFrame time.Duration) {
	if l.isOpen() {
		l.session.Count(1, 0)
	}

	if !l.isOpen() || !l.carries() || l.isReleased {
		l.timeOut()
		return
	}

	isKeyFrame := sinceKeyFrame == 0 && !l.user.hasOneKeyFrame
	if isKeyFrame && l.isPrepared && !l.isActive {
		l.isActive = true
		l.upstream.Ready(0)
	}
	if isKeyFrame {
		l.upstream.KeyFrame()
	}

	if l.isActive {
		l.heardAt = time.Now()
		l.pass()
	}
}

// timeOut lets both ends of a publisher's link notice that nothing passes.
func (l *link) timeOut() {
	silence := time.Since(l.heardAt)

	if l.isOpen() && silence >= stepTimeout {
		l.upstream.Stalled(os.ErrDeadlineExceeded)
	}
	if !l.isReleased && !l.server.isStalled && silence >= publishTimeout {
		l.reset()
	}
}

func (l *link) play() {
	source := l.server.publishers[l.user.stream]
	hasMedia := source != nil && time.Since(source.heardAt) == 0
	if !hasMedia || !l.isOpen() || !l.carries() || l.isReleased {
		return
	}

	if l.isActive {
		l.session.Count(0, 1)
		l.pass()
	} else if l.isPrepared {
		l.upstream.Ready(0)
	}
}

func (l *link) pass() {
	l.upstream.Flowing()

	u := l.user
	u.longestPause = max(u.longestPause, time.Since(u.mediaAt))
	u.mediaAt = time.Now()
	u.on = l.server
}

func (u *user) isOnAir() bool { return time.Since(u.mediaAt) <= mediaTick }
