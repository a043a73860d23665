package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/proxy"
	"srsx/proxy/datagram"
	"srsx/proxy/httpstream"
	"srsx/proxy/identify"
)

// Why a process that was told to stop ended.
var (
	errStopped = errors.New("stopped") // ends the group, is no failure
	errSecond  = errors.New("ended at once by a second signal")
	errOverdue = errors.New("ended by PROXY_FORCE_QUIT_TIMEOUT")
)

const (
	// goodbyeTimeout is how long clients get to read why their session ends.
	goodbyeTimeout = time.Second
	// forcedTimeout is how long a forced end waits for those who end at once.
	forcedTimeout = 500 * time.Millisecond
)

// run serves until a signal, a dead listener or ctx ends it.
func (a *agent) run(ctx context.Context, p process) error {
	vhosts, err := identify.NewVHosts(a.config.sections.VHosts...)
	if err != nil {
		return fmt.Errorf("vhosts: %w", err)
	}
	key, err := httpstream.LoadHintKey(a.dir.Path("hls-hint.key"))
	if err != nil {
		return err
	}
	static, err := a.staticFiles()
	if err != nil {
		return err
	}
	forced, force := context.WithCancelCause(context.WithoutCancel(ctx))
	defer force(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	serving, ctx := errgroup.WithContext(ctx)
	a.serving = serving
	defer context.AfterFunc(ctx, a.closeListeners)()
	known, err := a.knownOrigins(ctx, serving)
	if err != nil {
		return err
	}
	if a.member != nil {
		a.startCluster(ctx)
	}
	if a.fleet != nil {
		a.startFleet(ctx)
	}
	if err = a.register(ctx, serving, known); err != nil {
		return err
	}
	a.admin = a.newAdmin()
	serving.Go(func() error { return a.awaitDeath(ctx) })
	serving.Go(func() error { return a.router.Run(ctx) })
	serving.Go(func() error { return a.admin.Run(ctx) })
	serving.Go(func() error { return a.hooks.Run(ctx) })
	if err = a.takeOver(ctx); err != nil {
		return err
	}
	if err = a.serveWebRTC(ctx, serving, vhosts, a.routeSecret(key)); err != nil {
		return err
	}
	a.serveControl(ctx)
	a.serveMedia(ctx, serving, vhosts, a.hintKey(key), static)
	answerers := []func([]byte) []byte{a.admin.AnswerRefused}
	if a.players != nil {
		answerers = append(answerers, a.players.Playlists().Answer)
	}
	a.answerers.Store(&answerers)
	a.serveACME(ctx)
	a.followPredecessor(ctx)
	a.announce(ctx, p.stdout)
	serving.Go(func() error { return a.awaitEnd(ctx, forced, force, p.signals) })
	return a.finish(ctx, forced)
}

// finish waits until all that serves has ended, and says why it did.
func (a *agent) finish(ctx, forced context.Context) (err error) {
	ended := make(chan error, 1)
	go func() { ended <- a.serving.Wait() }()
	select {
	case err = <-ended:
	case <-forced.Done(): // whoever hangs does not hold up the end
		select {
		case err = <-ended:
		case <-time.After(forcedTimeout):
		}
	}
	a.router.CloseAll(proxy.ErrShutdown)
	if cause := context.Cause(forced); cause != nil {
		return cause
	}
	if err == nil || errors.Is(err, errStopped) {
		a.log.InfoContext(context.WithoutCancel(ctx), "ended")
		return nil
	}
	return err
}

// awaitEnd waits for the first signal that is no reload, or until this peer has
// left its cluster, and then lets the sessions run out.
func (a *agent) awaitEnd(ctx, forced context.Context, force context.CancelCauseFunc, signals <-chan os.Signal) error {
	delay, err := a.awaitStop(ctx, signals)
	if err != nil || ctx.Err() != nil {
		return err
	}
	overdue := time.AfterFunc(a.config.forceQuit, func() { force(errOverdue) })
	context.AfterFunc(forced, func() { overdue.Stop() })
	go a.forceOnSecond(forced, force, signals)
	return a.stop(ctx, forced, delay)
}

// awaitStop waits for what ends this peer, and returns what load balancers get to notice.
// The error is errStopped when another process has taken the place of this one and the last
// session here has ended.
func (a *agent) awaitStop(ctx context.Context, signals <-chan os.Signal) (delay time.Duration, err error) {
	var over <-chan struct{} // nil: no other process serves
	left := a.left()
	for {
		select {
		case <-ctx.Done():
			return 0, nil
		case <-left: // which took its time already
			return 0, nil
		case <-over:
			return 0, errStopped
		case next := <-a.successors:
			if over, err = a.giveWay(ctx, next); err != nil {
				return 0, err
			}
		case s := <-signals:
			switch {
			case s == syscall.SIGHUP && over == nil:
				a.reload(ctx)
			case s == syscall.SIGUSR2:
				a.restart(ctx)
			case s == syscall.SIGHUP: // the other process has a signal of its own
			case s == syscall.SIGTERM && over == nil: // and no human at a terminal
				return a.noticeTime(), nil
			default:
				return 0, nil
			}
		}
	}
}

// noticeTime is what load balancers get to see that this peer goes. Where none looks
// nobody has to wait.
func (a *agent) noticeTime() time.Duration {
	if !a.admin.IsWatched() {
		return 0
	}
	return a.config.drainDelay
}

// forceOnSecond forces the end at the next signal, until the process ends.
func (a *agent) forceOnSecond(forced context.Context, force context.CancelCauseFunc, signals <-chan os.Signal) {
	for {
		select {
		case <-forced.Done():
			return
		case s := <-signals:
			switch s {
			case syscall.SIGHUP:
				a.log.WarnContext(forced, "configuration not reloaded", "err", "peer is stopping")
				continue
			case syscall.SIGUSR2:
				a.log.WarnContext(forced, "not restarted", "err", "peer is stopping")
				continue
			default:
			}
			force(errSecond)
		}
	}
}

// stop says first, for as long as delay, that this peer goes, while it still takes
// what load balancers send. Then it takes nothing new, so that what remains can
// only become less, and ends what is left when the grace time is over. The control
// listeners stay: /readyz has to say that this peer is draining.
func (a *agent) stop(ctx, forced context.Context, delay time.Duration) error {
	grace, stop := context.WithTimeout(ctx, a.config.graceQuit)
	defer stop()
	defer context.AfterFunc(forced, stop)()
	a.admin.Drain()
	if delay > 0 {
		a.log.InfoContext(ctx, "draining", "delay", delay)
		a.handOver(ctx)
		pause(grace, delay)
	}
	a.router.Close()
	a.board.Drain()
	if server := a.webrtc.Load(); server != nil {
		server.Drain()
	}
	a.handOver(ctx)
	a.closing.Store(true)
	for flag, ln := range a.media {
		if flag != "http" || !a.players.HasViewers() { // of HLS, who come by new connections; others are refused
			_ = ln.Close()
		}
	}
	total, _ := a.router.Counts()
	a.log.InfoContext(ctx, "stopping", "sessions", total, "grace", a.config.graceQuit)

	if err := a.router.Wait(grace); err != nil && ctx.Err() == nil && forced.Err() == nil {
		left, byOrigin := a.router.Counts()
		a.log.WarnContext(ctx, "grace time is over", "sessions", left, "by_origin", byOrigin)
	}
	a.router.CloseAll(proxy.ErrShutdown)
	goodbye, stop := context.WithTimeout(ctx, goodbyeTimeout)
	defer stop()
	defer context.AfterFunc(forced, stop)()
	_ = a.router.Wait(goodbye)
	return errStopped
}

// pause returns after a time, or at the end of ctx.
func pause(ctx context.Context, long time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, long)
	defer cancel()
	<-ctx.Done()
}

// warnOfBuffers says so when the system gives the UDP ports less than a burst needs.
func (a *agent) warnOfBuffers(ctx context.Context) {
	for _, socket := range []*datagram.Socket{a.srt, a.rtc} {
		if socket == nil {
			continue
		}
		in, out := socket.Buffers()
		do := "sysctl -w"
		if in < datagram.SocketBuffer {
			do += fmt.Sprintf(" net.core.rmem_max=%d", datagram.SocketBuffer)
		}
		if out < datagram.SocketBuffer {
			do += fmt.Sprintf(" net.core.wmem_max=%d", datagram.SocketBuffer)
		}
		if min(in, out) < datagram.SocketBuffer {
			a.log.WarnContext(ctx, "socket buffers are small: bursts of SRT and WebRTC are lost", "in", in, "out", out, "do", do)
			return
		}
	}
}

// announce says where the peer serves, and warns of what strangers may do.
func (a *agent) announce(ctx context.Context, stdout io.Writer) {
	for _, listeners := range []map[string]net.Listener{a.media, a.control} {
		for _, flag := range slices.Sorted(maps.Keys(listeners)) {
			a.log.InfoContext(ctx, "listening", "for", flag, "addr", listeners[flag].Addr().String())
		}
	}
	if a.srt != nil {
		a.log.InfoContext(ctx, "listening", "for", "srt", "addr", a.srt.Addr().String())
	}
	a.warnOfBuffers(ctx)
	for _, warning := range a.insecurities() {
		a.log.WarnContext(ctx, "INSECURE", "why", warning)
	}
	if a.config.dev {
		a.announceDev(stdout)
	}
	// Last: who has read that has read all the rest.
	a.log.InfoContext(ctx, "ready", "node", a.node, "version", a.version)
	if a.predecessor == nil { // which tells by itself who took its place
		a.notify(ctx, "READY=1")
	}
}
