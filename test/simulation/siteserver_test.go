package simulation

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
)

// server is one process of an origin. Like SRS, it has a limit, gets slow under load, and refuses a second
// publisher. site.mu guards what may change.
type server struct {
	lb.Origin

	host      string
	startedAt time.Time

	isDead     bool
	isStalled  bool   // the kernel accepts connections, and nothing else happens
	isWedged   bool   // its heartbeats go on during a stall
	isMute     bool   // it passes its checks, and answers no request for a stream
	isRefusing bool   // it cannot reach its hook, and turns every encoder away
	silentPort string // nothing passes there, while its other ports work

	sockets    []*socket
	publishers map[lb.Stream]*link
	named      map[string]bool // the streams that it has heard of by RTMP
}

const heartbeatInterval = 9 * time.Second

const rtmpPort, httpPort, apiPort = "1935", "8080", "1985"

// startServer starts a process at a host, unless one runs there. An empty id gives it a new one.
func (s *site) startServer(host string, id lb.OriginID) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if old := s.serverAt(host); old != nil && !old.isDead {
		return
	}

	s.processes++
	if host == "" {
		host = fmt.Sprint("n", s.processes)
	}
	if id == "" {
		id = lb.OriginID(fmt.Sprint(host, ".", s.processes))
	}

	started := &server{host: host, publishers: make(map[lb.Stream]*link), named: make(map[string]bool), Origin: lb.Origin{
		ID: id, Incarnation: lb.Incarnation{Server: string(id), PID: strconv.Itoa(s.processes)}, IP: host, DeviceID: host,
		Weight:    lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{host + ":" + rtmpPort}, HTTP: []string{host + ":" + httpPort}, API: []string{host + ":" + apiPort}},
	}}

	started.startedAt = time.Now()
	s.logf("%s starts", id)
	s.servers = append(slices.DeleteFunc(s.servers, func(old *server) bool { return old.host == host }), started)
	s.background.Go(func() { s.sendHeartbeats(started) })
}

func (s *site) sendHeartbeats(o *server) {
	r := s.random.forActor("heartbeats of " + o.host)

	for wait := between(r, 20*time.Millisecond, 100*time.Millisecond); pause(s.life, wait); wait = heartbeatInterval {
		var isDead, isStalled bool
		s.locked(func() { isDead, isStalled = o.isDead, o.isStalled && !o.isWedged })
		if isDead {
			return
		}

		at, sent := s.registrarOf(r, o)
		if at == nil || isStalled || !s.net.passes(o.host, at.host.id) {
			continue
		}

		ctx, cancel := context.WithTimeout(s.life, callTimeout)
		_ = at.balancer.Register(ctx, lb.Registration{Origin: sent}) // the next heartbeat retries
		cancel()
	}
}

// stopServer ends a process. To its clients, SIGTERM and a crash look the same.
func (s *site) stopServer(o *server) {
	s.logf("%s stops", o.ID)
	s.locked(func() { o.isDead = true })
	s.dropClients(o)
}

func (s *site) dropClients(o *server) {
	s.mu.Lock()
	defer s.mu.Unlock()

	clear(o.publishers)
	for len(o.sockets) > 0 {
		o.sockets[0].reset()
	}
}

// running returns the servers that run, the oldest first.
func (s *site) running() []*server {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.DeleteFunc(slices.Clone(s.servers), func(o *server) bool { return o.isDead })
}

// originOf returns a server that has the publisher of a stream, or nil.
func (s *site) originOf(stream lb.Stream) *server {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, o := range s.servers {
		if o.publishers[stream] != nil {
			return o
		}
	}

	return nil
}

// The methods below need site.mu.

func (s *site) serverAt(host string) *server {
	for _, o := range s.servers {
		if o.host == host {
			return o
		}
	}

	return nil
}

// latency is the time that a server needs for an answer. It grows steeply near the limit.
func (s *site) latency(o *server) time.Duration {
	load := min(float64(len(o.sockets))/float64(s.limit), 1)

	return time.Millisecond + time.Duration(load*load*load*load*float64(300*time.Millisecond))
}

// accept counts a new connection. Those that a peer has given up before their request count no longer, because it
// has reset them. Nor do those of a process or a client that has left while the server hangs: they are closed, and
// no peer can learn when the server notices that.
func (s *site) accept(c *socket) {
	o := c.server
	o.sockets = append(o.sockets, c)

	var open []string
	for _, other := range o.sockets {
		hasLeft := other.link != nil && other.link.session.Context().Err() != nil
		if o.isStalled && (hasLeft || !other.from.alive()) {
			continue
		}

		if other.link != nil && (other.link.isAdmitted || other.err == nil) {
			open = append(open, other.link.String())
		} else if other.err == nil && other.from.alive() {
			open = append(open, other.from.id+" at "+other.port)
		}
	}

	if len(open) > s.limit {
		s.logf("%s has %q", o.ID, open)
		s.violated("law 2: %s is beyond its limit", o.ID)
	}
}

// admit takes the request of a link, or closes its socket.
func (s *site) admit(l *link) {
	o := l.server

	// Unlike a real server, this one can restart between the last packet of an announcement and its viewer's dial.
	mayHaveMissedName := time.Since(o.startedAt) < 5*time.Millisecond

	name := l.user.stream.Name
	if l.user.role == flvViewer && !o.named[name] && !mayHaveMissedName {
		s.violated("%s writes the HLS of %s under a wrong name", o.ID, name)
	}
	o.named[name] = true

	if l.user.role == encoder && (o.publishers[l.user.stream] != nil || o.isRefusing || l.user.hasWrongKey) {
		s.deliver(l.socket, func() { l.fail(errTurnedAway) })
		l.reset()
		return
	}

	if l.user.role == encoder {
		o.publishers[l.user.stream] = l
	}

	l.isAdmitted = true
	l.heardAt = time.Now()
	s.links = append(s.links, l)
	s.deliver(l.socket, func() { l.receive([]byte{1}) })
}

// release frees what a server keeps for a socket. SRS closes the HTTP players of a stream that ends.
func (s *site) release(c *socket) {
	o := c.server
	o.sockets = slices.DeleteFunc(o.sockets, func(other *socket) bool { return other == c })
	c.isReleased = true

	if c.link == nil || o.publishers[c.link.user.stream] != c.link {
		return
	}

	delete(o.publishers, c.link.user.stream)
	for _, other := range slices.Clone(o.sockets) {
		if l := other.link; l != nil && l.isAdmitted && l.user.stream == c.link.user.stream && l.user.role == flvViewer {
			l.reset()
		}
	}
}
