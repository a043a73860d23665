package handover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/routing"
)

// Successor is the old process's handle on the new one.
type Successor struct {
	controlConn

	PID int
	// Answer responds to [Predecessor.Ask]. Set it before Run. Optional.
	Answer func(question []byte) ([]byte, error)

	tunnels map[*sharedSocket]net.Conn
	reports *outbox[report]
	calls   calls[acquireReply]
	done    chan struct{} // closed when Run returns

	updating sync.Mutex          // held while an update is made and sent
	reported map[uint64]progress // of each session, as last sent

	mu         sync.Mutex                 // guards the fields below
	placements map[lb.Stream]lb.Placement // as the successor has sent them
	origins    map[lb.OriginID]lb.Origin
}

// progress is what can change in a session.
type progress struct {
	in, out    int64 // bytes
	origin     lb.OriginID
	generation uint64
}

// StartSuccessor runs cmd with the ports and the lock, and waits until it is ready. After an error
// the new process is gone and nothing has changed.
func (p *Ports) StartSuccessor(ctx context.Context, cmd *exec.Cmd, lock *os.File) (*Successor, error) {
	s, err := p.newSuccessor(func(files []*os.File) error {
		var names []string
		for _, f := range files {
			names = append(names, f.Name())
		}
		cmd.ExtraFiles = append(slices.Clone(files), lock)
		cmd.Env = append(cmd.Environ(), EnvInherited+"="+strings.Join(append(names, lockName), nameSeparator))
		return cmd.Start()
	})
	if err != nil {
		return nil, err
	}
	_, err = s.await(ctx, readyTimeout, func(m message) bool { return m.Ready })
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // sets ProcessState
		return nil, errors.Join(fmt.Errorf("%s: %s: %w", cmd.Path, cmd.ProcessState, err), s.close())
	}
	s.PID = cmd.Process.Pid
	go func() { _ = cmd.Wait() }() // reap it if it exits first
	return s, nil
}

// newSuccessor calls start with the files to inherit. They are closed afterwards, or the control connection
// would stay open when the successor dies.
func (p *Ports) newSuccessor(start func([]*os.File) error) (*Successor, error) {
	conn, theirs, err := socketPair(controlConnName)
	if err != nil {
		return nil, err
	}
	s := &Successor{
		controlConn: newControlConn(conn), tunnels: make(map[*sharedSocket]net.Conn),
		done: make(chan struct{}), reports: newOutbox[report](),
		placements: make(map[lb.Stream]lb.Placement), origins: make(map[lb.OriginID]lb.Origin),
	}
	files, err := p.export(s.tunnels)
	files = append(files, theirs)
	if err == nil {
		err = start(files)
	}
	for _, f := range files {
		_ = f.Close()
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *Successor) close() error {
	err := s.conn.Close()
	for _, conn := range s.tunnels {
		err = errors.Join(err, conn.Close())
	}
	return err
}

// HandOver sends the state and returns when the successor serves. This process reads the UDP ports
// until the successor does, so that no flow stalls.
func (s *Successor) HandOver(ctx context.Context, state State) error {
	s.diff(state.Sessions) // the baseline for updates
	if _, err := s.exchange(ctx, message{State: &state}, func(m message) bool { return m.Serving }); err != nil {
		return err
	}
	for socket, conn := range s.tunnels {
		socket.share(conn)
	}
	if _, err := s.exchange(ctx, message{Forwarding: true}, func(m message) bool { return m.Reading }); err != nil {
		return err
	}
	for socket := range s.tunnels {
		socket.Stop()
	}
	return nil
}

// Run reports the sessions of this process and ends them on request, until the successor exits or
// ctx ends. The sessions outlive it. It returns after the last response of [Successor.Answer].
func (s *Successor) Run(ctx context.Context, router *routing.Router) {
	ctx, cancel := context.WithCancel(ctx)
	var updates sync.WaitGroup
	defer updates.Wait()
	defer cancel()
	updates.Go(func() { s.sendUpdates(ctx, router) })
	updates.Go(func() { s.reports.run(ctx, func(batch []report) { _ = s.send(message{Reports: batch}) }) })
	defer close(s.done)
	for {
		m, err := s.receive(ctx)
		switch {
		case err != nil:
			return
		case m.End != nil:
			router.End(m.End.ID, m.End.reason())
		case m.Question != nil:
			updates.Go(func() { s.respond(router, m.Question) })
		case m.Changes != nil:
			s.applyChanges(router, m.Changes)
		case m.Reply != nil:
			s.mu.Lock()
			if l := &m.Reply.Lease; l.Placement.Generation > s.placements[l.Placement.Stream].Generation {
				s.placements[l.Placement.Stream] = l.Placement
				s.origins[l.Origin.ID] = l.Origin
			}
			s.mu.Unlock()
			s.calls.deliver(m.Reply.ID, *m.Reply)
		}
	}
}

// SendReadings passes on what this process has measured of its sessions; see [quality.Monitor.Forward].
func (s *Successor) SendReadings(r quality.Readings) {
	_ = s.send(message{Readings: &r}) // if the successor is gone, Run ends
}

func (s *Successor) sendUpdates(ctx context.Context, router *routing.Router) {
	for s.sendUpdate(router) == nil {
		if !jobs.Sleep(ctx, updateInterval) {
			return
		}
	}
}

// sendUpdate sends the changes of the sessions, if there are any.
func (s *Successor) sendUpdate(router *routing.Router) error {
	s.updating.Lock()
	defer s.updating.Unlock()
	u := s.diff(router.Running())
	if u.isEmpty() {
		return nil
	}
	return s.send(message{Update: &u})
}

// diff returns the changes since its last call.
func (s *Successor) diff(sessions []routing.Running) update {
	u := update{Bytes: make(map[uint64][2]int64)}
	now := make(map[uint64]progress, len(sessions))
	for _, running := range sessions {
		p := progress{running.BytesIn, running.BytesOut, running.Origin, running.Placement.Generation}
		now[running.ID] = p
		before, known := s.reported[running.ID]
		if !known {
			u.Started = append(u.Started, running)
			continue
		}
		if p != before {
			u.Bytes[running.ID] = [2]int64{p.in - before.in, p.out - before.out}
		}
		if p.origin != before.origin || p.generation != before.generation {
			u.Moved = append(u.Moved, running)
		}
	}
	for id := range s.reported {
		if _, runs := now[id]; !runs {
			u.Ended = append(u.Ended, id)
		}
	}
	s.reported = now
	return u
}
