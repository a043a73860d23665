package health

import (
	"context"
	"errors"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/transport/uplink"
)

var errSilentOrigin error = lb.Verdict{Fault: lb.FaultNoAnswer, Text: "no answer to a health check"}

// pinger pings the [MainPort] of an origin in rounds, which tells a failure from a deliberate close. Where it can,
// it keeps one RTMP connection, which is cheaper for the origin than a new check. The results go to the [Record].
type pinger struct {
	// Guarded by Monitor.pingMu.
	next    chan struct{} // closed after the round that has not started yet; may be nil
	asked   bool          // a session waits for that round
	rounds  int           // waiting or running
	watched bool          // keep conn between rounds

	asking chan struct{} // full while a port of this origin is asked; see Monitor.ask

	running  chan struct{} // full during a round; guards the fields below
	conn     *healthConn
	maxAge   time.Duration // of conn, if the origin drops idle clients; else 0
	answered bool          // a round has passed
	greeted  bool          // an RTMP handshake has passed
}

// Ping returns a channel that is closed after a round that starts after the call. Callers share rounds.
func (m *Monitor) Ping(ctx context.Context, o *lb.Origin) <-chan struct{} {
	m.pingMu.Lock()
	defer m.pingMu.Unlock()

	p := m.scheduleLocked(ctx, o)
	p.asked = true

	return p.next
}

// awaitTurn waits for a round, and for the probes of the origin's other ports. After an outage,
// they would otherwise all connect at once, and take a full origin past its limit.
func (m *Monitor) awaitTurn(ctx context.Context, o *lb.Origin) (done func()) {
	m.pingMu.Lock()
	p := m.scheduleLocked(ctx, o)
	round := p.next
	m.pingMu.Unlock()

	<-round

	select {
	case p.asking <- struct{}{}:
		return func() { <-p.asking }
	case <-time.After(m.Timeout / 2): // a silent port must not hold up the verdict on another
		return func() {}
	}
}

// Watch starts a round for each origin in use, by its [MainPort], and closes the connections to the others.
func (m *Monitor) Watch(ctx context.Context, inUse map[Key]lb.Origin) {
	m.pingMu.Lock()
	defer m.pingMu.Unlock()

	for key, p := range m.pingers {
		_, p.watched = inUse[key]
		if !p.watched && p.rounds == 0 {
			p.closeConn()
			delete(m.pingers, key)
		}
	}

	for _, o := range inUse {
		m.scheduleLocked(ctx, &o).watched = true
	}
}

// StartWatching starts the first round for an origin, so that a restart shows before the next Watch.
func (m *Monitor) StartWatching(ctx context.Context, o *lb.Origin) {
	m.pingMu.Lock()
	defer m.pingMu.Unlock()

	if p := m.pingers[MainPort(o)]; p == nil || !p.watched {
		m.scheduleLocked(ctx, o).watched = true
	}
}

func (m *Monitor) scheduleLocked(ctx context.Context, o *lb.Origin) *pinger {
	key := MainPort(o)
	if m.pingers == nil {
		m.pingers = make(map[Key]*pinger)
	}
	if m.pingers[key] == nil {
		m.pingers[key] = &pinger{asking: make(chan struct{}, 1), running: make(chan struct{}, 1)}
	}

	p := m.pingers[key]
	if p.next == nil {
		p.next = make(chan struct{})
		p.rounds++
		go m.round(context.WithoutCancel(ctx), new(*o), p, time.Now())
	}

	return p
}

func (m *Monitor) isAsked(p *pinger) bool {
	m.pingMu.Lock()
	defer m.pingMu.Unlock()

	return p.asked
}

// awaitRound waits until CheckDelay after a round was scheduled, or until the origin shows a failure.
func (m *Monitor) awaitRound(o *lb.Origin, p *pinger, scheduled time.Time) {
	if isFailing, failedAt := m.Status(o); isFailing && !failedAt.Before(scheduled) {
		return
	}

	var connClosed <-chan struct{}
	if m.isAsked(p) && p.conn != nil { // a periodic round waits, so that sessions can still ask
		connClosed = p.conn.closed
	}

	select {
	case <-connClosed:
	case <-time.After(CheckDelay - time.Since(scheduled)):
	}
}

func (m *Monitor) round(ctx context.Context, o *lb.Origin, p *pinger, scheduled time.Time) {
	p.running <- struct{}{}
	defer func() { <-p.running }()
	m.awaitRound(o, p, scheduled)

	m.pingMu.Lock()
	defer close(p.next)
	asked := p.asked
	p.next = nil
	p.asked = false
	m.pingMu.Unlock()

	key := MainPort(o)
	m.Handle(key, Event{Kind: PingSent})
	lived, err := m.ping(ctx, o, p)

	// Unlike SRS, some origins limit the time before connect. At a busy one, a session asks in each round.
	mayBeIdleLimit := lived > 0 && err == nil && o.Static && lived < maxSetupTime
	if mayBeIdleLimit {
		p.maxAge = lived * 2 / 3
	}
	if mayBeIdleLimit && !asked {
		jobs.Sleep(ctx, CheckDelay) // a restart would have ended sessions by then
	}

	isIdleLimit := mayBeIdleLimit && !asked && !m.isAsked(p)
	if lived > 0 && !isIdleLimit {
		m.Handle(key, Event{Kind: Restarted})
	}
	m.Handle(key, Event{Kind: Pinged, Err: err})

	if err != nil && p.answered && !errors.Is(err, errSilentOrigin) {
		var delay time.Duration
		if asked { // a session that needs the balancer's verdict reports the origin itself
			delay = proxy.PlayersFirst
		}
		time.AfterFunc(delay, func() { m.Fleet.Balancer().Suspect(o.ID, err) })
	}
	p.answered = p.answered || err == nil

	m.pingMu.Lock()
	defer m.pingMu.Unlock()

	p.rounds--
	if !p.watched {
		p.closeConn()
	}
}

// ping returns errSilentOrigin, which it has reported, if there is no answer in time.
func (m *Monitor) ping(ctx context.Context, o *lb.Origin, p *pinger) (lived time.Duration, _ error) {
	err := jobs.Attempt(ctx, m.Timeout, func(ctx context.Context) (err error) {
		// The balancer's probe takes as long as this one, so they overlap.
		early := time.AfterFunc(m.Timeout/2, func() { m.reportSilence(ctx, o) })
		defer early.Stop()

		lived, err = p.probe(ctx, m.Checker, MainPort(o))
		if err != nil && ctx.Err() != nil {
			return errSilentOrigin
		}

		return err
	})
	if lb.IsOwnFault(err) {
		return lived, nil
	}

	return lived, err
}

// reportSilence reports an origin as soon as its host answers, or else when ctx ends. A host that answers has a hung
// process. One that does not may be behind a short outage, after which TCP delivers everything. If the API answers,
// only the main port is silent, which the balancer's usual probe would not find.
func (m *Monitor) reportSilence(ctx context.Context, o *lb.Origin) {
	key := MainPort(o)

	go func() {
		jobs.Sleep(ctx, m.Timeout/32) // the dial below is over by then, and a full origin has room for only one

		err := m.checkOnly(ctx, o, lb.API)
		jobs.Sleep(ctx, m.Timeout/16) // after a pause of either side, the two answers come in any order

		if err == nil && m.Wait(o) > 0 && ctx.Err() == nil {
			m.Note(ctx, o, key.Port, Event{Kind: Asked, Err: lb.SilentPortError{Port: key.Port}})
		}
	}()

	reason := errSilentOrigin
	if m.Checker.CheckPort(ctx, uplink.Address(key.endpoint)) == nil {
		reason = lb.ErrStalled
	}

	m.Fleet.Balancer().Suspect(o.ID, reason)
}

// probe pings the open connection, or else connects again. lived is the age of a connection that it
// found broken, or 0.
func (p *pinger) probe(ctx context.Context, checker Checker, key Key) (lived time.Duration, err error) {
	if c := p.conn; c != nil && c.answers.Load() {
		err = c.ping(ctx)
		age := time.Since(c.opened)
		if err != nil {
			lived = age
		} else if p.maxAge == 0 || age < p.maxAge {
			return 0, nil
		}
	}

	p.closeConn()
	if key.endpoint == "" || ctx.Err() != nil {
		return lived, err
	}
	if key.Port != lb.RTMP {
		return lived, checker.CheckPort(ctx, key.endpoint)
	}

	conn, err := checker.dial(ctx, key.endpoint)
	if err != nil {
		return lived, err
	}

	p.conn, err = newHealthConn(ctx, conn)
	p.greeted = p.greeted || err == nil
	if p.greeted || ctx.Err() != nil {
		return lived, err
	}

	// The origin is dying, or it never accepts a plain handshake. A second dial tells which.
	return lived, checker.CheckPort(ctx, key.endpoint)
}

func (p *pinger) closeConn() {
	if p.conn != nil {
		_ = p.conn.conn.Close()
		p.conn = nil
	}
}
