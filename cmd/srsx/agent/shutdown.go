package agent

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"srsx/cmd/srsx/backend"
	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
)

// The ways in which a shutdown is cut short.
var (
	errSecondSignal = errors.New("ended at once by a second signal")
	errForceTimeout = errors.New("ended by PROXY_FORCE_QUIT_TIMEOUT")
)

const (
	// closeTimeout limits each final step, such as sending clients the reason.
	closeTimeout = time.Second
	// closedPortTime lets an encoder's next datagram find the port closed, before a reboot stops keepalived too.
	// That is the only goodbye that ffmpeg understands by WHIP.
	closedPortTime = 250 * time.Millisecond
	// forcedTimeout is how long a forced exit still waits for the tasks.
	forcedTimeout = 500 * time.Millisecond
)

// stopRequest says how the peer was asked to stop.
type stopRequest struct {
	delay time.Duration // in which clients are still accepted
	ctrlC bool
}

// handleSignals runs until the peer has shut down. A second signal or the force timeout cancels
// forced.
func (a *agent) handleSignals(ctx, forced context.Context, force context.CancelCauseFunc) error {
	how, err := a.awaitStop(ctx)
	if err != nil || ctx.Err() != nil {
		return err
	}

	overdue := time.AfterFunc(a.config.ForceQuit, func() { force(errForceTimeout) })
	context.AfterFunc(forced, func() { overdue.Stop() })
	go a.forceOnSignal(forced, force)
	return a.shutdown(ctx, forced, how)
}

// awaitStop handles reloads and restarts until the peer must stop. It returns backend.ErrStopped when
// the last session after a handover has ended.
func (a *agent) awaitStop(ctx context.Context) (how stopRequest, err error) {
	var drained <-chan struct{} // nil until a handover
	var left <-chan struct{}
	if a.backend.Raft != nil {
		left = a.backend.Raft.Left()
	}

	for {
		select {
		case <-ctx.Done():
			return how, nil
		case <-left: // leave has already waited for the drain delay
			return how, nil
		case <-drained:
			return how, backend.ErrStopped
		case next := <-a.successors:
			err = a.handOver(ctx, next)
			if err != nil {
				return how, err
			}
			drained = a.drainAfterHandover(ctx, next)
		case s := <-a.process.Signals:
			switch {
			case s == syscall.SIGHUP:
				if drained == nil { // otherwise only the successor reloads
					a.configs.ReloadOnSignal(ctx)
				}
			case s == syscall.SIGUSR2:
				a.restart(ctx)
			case s == syscall.SIGTERM && drained == nil: // SIGINT comes from a terminal and has no delay
				return stopRequest{delay: a.drainDelay()}, nil
			default:
				return stopRequest{ctrlC: s == syscall.SIGINT}, nil
			}
		}
	}
}

// drainDelay returns the time that load balancers get to notice a shutdown, or 0 if none polls
// /readyz.
func (a *agent) drainDelay() time.Duration {
	if !a.admin.IsHealthChecked() {
		return 0
	}

	return a.config.DrainDelay
}

func (a *agent) forceOnSignal(forced context.Context, force context.CancelCauseFunc) {
	for {
		select {
		case <-forced.Done():
			return
		case s := <-a.process.Signals:
			switch s {
			case syscall.SIGHUP:
				a.log.WarnContext(forced, "configuration not reloaded", "err", "peer is stopping")
			case syscall.SIGUSR2:
				a.log.WarnContext(forced, "not restarted", "err", "peer is stopping")
			default:
				force(errSecondSignal)
			}
		}
	}
}

// shutdown fails /readyz and keeps accepting clients for the delay. Then it refuses new sessions, and
// ends the remaining ones after the grace period. The API listeners stay open for /readyz.
//
// A shared address goes when /readyz fails, and its clients would then hear nothing more. So its holder fails
// /readyz last, and ends all sessions at once.
func (a *agent) shutdown(ctx, forced context.Context, how stopRequest) error {
	grace, stop := context.WithTimeout(ctx, a.config.GraceQuit)
	defer stop()
	defer context.AfterFunc(forced, stop)()

	losesAddress := a.admin.HoldsSharedAddress()
	if losesAddress {
		a.log.InfoContext(ctx, "this host has the shared address, so its clients are told to reconnect now")
		how.delay = 0
	} else {
		a.admin.Drain()
	}

	delayed := time.Now().Add(how.delay)
	if how.delay > 0 {
		a.log.InfoContext(ctx, "draining", "delay", min(how.delay, a.config.GraceQuit))
		a.backend.ResignLeadership(ctx)
	}

	a.site.Locator.Leave(grace)
	a.channels.Leave(grace)
	jobs.Sleep(grace, time.Until(delayed))
	a.admin.Drain()

	// The ports close first: a client that cannot connect tries another peer, and one that is refused may not.
	a.closing.Store(true)
	a.listeners.CloseTCP(net.Listener.Close, slices.DeleteFunc(lb.CarriesMedia.Names(), lb.SpeaksHTTP.Includes)...)
	a.rtmp.CloseIdle()

	a.router.Close()
	a.board.Drain()
	if a.webrtc != nil {
		a.webrtc.Drain()
	}

	a.backend.ResignLeadership(ctx)
	if a.http != nil && !a.http.HLS.HasViewers() { // HLS viewers keep opening connections
		a.listeners.CloseTCP(net.Listener.Close, "http")
	}

	total := len(a.clientSessions())
	a.log.InfoContext(ctx, "stopping", "sessions", total, "grace", a.config.GraceQuit)
	switch {
	case losesAddress || (how.ctrlC && a.config.Dev):
		a.router.CloseAll(proxy.ErrShutdown)
	case how.ctrlC && total > 0:
		a.logConnected(ctx)
	}

	a.closeChannelsAfterClients(grace)
	if err := a.router.Wait(grace); err != nil && ctx.Err() == nil && forced.Err() == nil {
		left, byOrigin := a.router.Counts()
		a.log.WarnContext(ctx, "grace time is over", "sessions", left, "by_origin", byOrigin)
	}

	a.router.CloseAll(proxy.ErrShutdown)
	closing, stop := context.WithTimeout(ctx, closeTimeout)
	defer stop()
	defer context.AfterFunc(forced, stop)()
	_ = a.router.Wait(closing)

	a.guard.PassOnVisits(forced)

	return backend.ErrStopped
}

// logConnected lists the first clients that the shutdown waits for.
func (a *agent) logConnected(ctx context.Context) {
	const maxListed = 10
	open := a.clientSessions()
	for _, s := range open[:min(len(open), maxListed)] {
		r := s.Request
		a.log.WarnContext(ctx, "still connected", "client", r.Client, "direction", r.Direction(), "kind", r.Kind, "stream", r.Stream.String())
	}

	a.log.WarnContext(ctx, "waiting for clients to leave; press Ctrl-C again to stop at once", "sessions", len(open), "grace", a.config.GraceQuit)
}

// wait waits for the tasks, and returns nil after a clean shutdown.
func (a *agent) wait(ctx, forced context.Context) (err error) {
	ended := make(chan error, 1)
	go func() { ended <- a.tasks.Wait() }()
	select {
	case err = <-ended:
	case <-forced.Done(): // a task that hangs must not block the exit
		select {
		case err = <-ended:
		case <-time.After(forcedTimeout):
		}
	}

	a.router.CloseAll(proxy.ErrShutdown)
	if cause := context.Cause(forced); cause != nil {
		return cause
	}

	if a.admin.HoldsSharedAddress() {
		a.listeners.CloseUDP()
		jobs.Sleep(forced, closedPortTime)
	}

	if err == nil || errors.Is(err, backend.ErrStopped) {
		a.log.InfoContext(context.WithoutCancel(ctx), "ended")
		return nil
	}
	return err
}

// leave removes this peer from the cluster, which then stops the process. It fails /readyz first,
// because a peer outside the cluster cannot place streams.
func (a *agent) leave(ctx context.Context) error {
	const maxDelay = 15 * time.Second // the client gives up after 30 s

	undo := func() {}
	delayed := time.Now()
	if !a.admin.HoldsSharedAddress() { // see shutdown
		undo = a.admin.Drain()
		delayed = delayed.Add(min(a.drainDelay(), maxDelay))
	}

	offerEdge := a.site.Locator.Leave(ctx)

	moving, cancel := context.WithTimeout(ctx, maxDelay)
	defer cancel()
	offerChannels := a.channels.Leave(moving)
	jobs.Sleep(ctx, time.Until(delayed))

	err := a.backend.Raft.Leave(ctx)
	if err != nil {
		undo()
		offerEdge()
		offerChannels()
	}
	return err
}
