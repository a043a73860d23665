package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"srsx/lb/local"
	"srsx/proxy/datagram"
	"srsx/proxy/handover"
	"srsx/proxy/listen"
)

// successorPatience is how long a new process may take to read its configuration and to
// have its ports. It has asked nobody for anything by then.
const successorPatience = 30 * time.Second

// answerPatience is how long requests to the system API that are under way may hold up the
// new process. Others wait for it meanwhile, and load balancers do not wait for long.
const answerPatience = time.Second

// successor is the process that is to take the place of this one.
type successor struct {
	*handover.Successor

	command *exec.Cmd
	ended   chan struct{}       // closed when it has
	lanes   map[string]net.Conn // for datagrams, by flag
}

// restart starts the binary anew, beside everything else. Once it is ready awaitStop learns
// of it; if that never comes, nothing has happened.
func (a *agent) restart(ctx context.Context) {
	if !a.restarting.CompareAndSwap(false, true) {
		a.log.WarnContext(ctx, "not restarted", "err", "a new process has been started already")
		return
	}
	a.serving.Go(func() error {
		next, err := a.startSuccessor(ctx)
		if err != nil {
			a.restarting.Store(false)
			a.log.ErrorContext(ctx, "not restarted, this process goes on", "err", err)
			return nil
		}
		a.successors <- next
		return nil
	})
}

func (a *agent) startSuccessor(ctx context.Context) (*successor, error) {
	if a.config.dev {
		return nil, errors.New("the origin of -dev is within this process")
	}
	link, theirs, err := socketPair(inheritedLink)
	if err != nil {
		return nil, err
	}
	next := &successor{Successor: handover.NewSuccessor(link), ended: make(chan struct{}), lanes: make(map[string]net.Conn)}
	files, err := a.legacy(next)
	files = append([]*os.File{theirs}, files...)
	if err == nil {
		err = next.start(a.process, files, a.dir.Lock())
	}
	for _, f := range files { // or the end of the link would outlive the successor
		_ = f.Close()
	}
	if err != nil {
		return nil, errors.Join(err, next.close())
	}
	ctx, cancel := context.WithTimeout(ctx, successorPatience)
	defer cancel()
	if err = next.Await(ctx); err != nil {
		_ = next.command.Process.Kill()
		<-next.ended
		return nil, errors.Join(fmt.Errorf("%s: %s: %w", next.command.Path, next.command.ProcessState, err), next.close())
	}
	return next, nil
}

// legacy returns copies of the ports, and the ends of the lanes that are for the successor.
func (a *agent) legacy(next *successor) (files []*os.File, err error) {
	for name, lend := range a.ports {
		var fd int
		var dupErr error
		err = lend(func(of uintptr) { fd, dupErr = unix.FcntlInt(of, unix.F_DUPFD_CLOEXEC, 0) })
		if err = errors.Join(err, dupErr); err != nil {
			return files, fmt.Errorf("%s: %w", name, err)
		}
		files = append(files, os.NewFile(uintptr(fd), name)) //nolint:gosec // a descriptor
	}
	for flag := range a.datagrams() {
		lane, theirs, err := socketPair(flag + inheritedLane)
		if err != nil {
			return files, err
		}
		next.lanes[flag] = lane
		files = append(files, theirs)
	}
	return files, nil
}

// datagrams are the UDP ports by flag.
func (a *agent) datagrams() map[string]*datagram.Socket {
	open := make(map[string]*datagram.Socket)
	if a.srt != nil {
		open["srt"] = a.srt
	}
	if a.rtc != nil {
		open["rtc"] = a.rtc
	}
	return open
}

// socketPair returns two ends that are joined, one of them for another process.
func socketPair(name string) (ours net.Conn, theirs *os.File, err error) {
	syscall.ForkLock.RLock()
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(ends[0])
		unix.CloseOnExec(ends[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	f := os.NewFile(uintptr(ends[0]), name)     //nolint:gosec // a descriptor
	theirs = os.NewFile(uintptr(ends[1]), name) //nolint:gosec // a descriptor
	defer f.Close()                             //nolint:errcheck // the connection has a copy
	if ours, err = net.FileConn(f); err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return ours, theirs, nil
}

// start starts the binary that is now where this one was, with the same arguments.
func (s *successor) start(p process, files []*os.File, lock *os.File) error {
	names := []string{}
	for _, f := range files {
		names = append(names, f.Name())
	}
	s.command = exec.Command(p.args[0], p.args[1:]...) //nolint:gosec,noctx // our own command line; it outlives us
	s.command.Stdout, s.command.Stderr = p.stdout, p.stderr
	s.command.ExtraFiles = append(slices.Clone(files), lock)
	s.command.Env = slices.DeleteFunc(os.Environ(), func(e string) bool { return strings.HasPrefix(e, inheritedVar+"=") })
	s.command.Env = append(s.command.Env, inheritedVar+"="+strings.Join(append(names, inheritedLock), nameSeparator))
	if err := s.command.Start(); err != nil {
		return err
	}
	go func() {
		defer close(s.ended)
		_ = s.command.Wait() // its state tells how
	}()
	return nil
}

func (s *successor) close() error {
	err := s.Close()
	for _, lane := range s.lanes {
		err = errors.Join(err, lane.Close())
	}
	return err
}

// giveWay hands over to a process that is ready: first the TCP ports, where clients wait
// for it from now on, then, once those are answered who may be changing it, what this process
// knows and decides, last the UDP ports, which it reads until the other does. There is no way
// back. over is closed when the last session here has ended.
func (a *agent) giveWay(ctx context.Context, next *successor) (over <-chan struct{}, err error) {
	a.log.InfoContext(ctx, "handing over", "to", next.command.Process.Pid)
	a.closing.Store(true)
	retire(a.control)
	a.admin.GiveWay()
	select {
	case <-a.answered:
	case <-time.After(answerPatience):
	}
	retire(a.media)
	a.handOver(ctx)
	former := a.balancer
	a.router.SetBalancer(next.Balancer(former))
	a.cease()
	a.closeBackend(ctx)
	estate := handover.Estate{Epoch: a.estate.Epoch}
	if alone, ok := former.(*local.Balancer); ok {
		var state bytes.Buffer
		if err = alone.SaveState(&state); err != nil {
			return nil, err
		}
		estate.State = state.Bytes()
	}
	estate.Sessions = a.router.Running()
	if a.players != nil {
		estate.Playlists = a.players.Playlists().Save()
	}
	giving, cancel := context.WithTimeout(ctx, handoverPatience)
	defer cancel()
	if err = next.Give(giving, estate); err != nil {
		return nil, fmt.Errorf("the new process failed after it had taken over: %w", err)
	}
	for flag, socket := range a.datagrams() {
		socket.Succeed(next.lanes[flag])
	}
	if err = next.Leave(giving); err != nil {
		return nil, fmt.Errorf("the new process failed after it had taken over: %w", err)
	}
	for _, socket := range a.datagrams() {
		socket.Stop()
	}
	_ = a.dir.Close() // should the new process die, the next one finds the directory free
	a.notify(ctx, fmt.Sprintf("MAINPID=%d", next.command.Process.Pid))
	a.log.InfoContext(ctx, "handed over", "to", next.command.Process.Pid, "sessions", len(estate.Sessions))
	return a.runOut(ctx, next), nil
}

func retire(listeners map[string]net.Listener) {
	for _, ln := range listeners {
		_ = listen.StopAccepting(ln)
	}
}

// runOut tells the successor of the sessions here until the last of them has ended.
func (a *agent) runOut(ctx context.Context, next *successor) <-chan struct{} {
	a.serving.Go(func() error {
		next.Run(ctx, a.router)
		if ctx.Err() == nil { // nobody reads UDP for this process any more, and the next one needs the ports
			a.log.WarnContext(ctx, "the process that had taken over has ended: sessions over TCP go on", "pid", next.command.Process.Pid)
			for _, socket := range a.datagrams() {
				_ = socket.Close()
			}
		}
		return nil
	})
	over := make(chan struct{})
	a.serving.Go(func() error {
		defer close(over)
		a.clients.Wait() // some may have no session yet
		_ = a.router.Wait(ctx)
		return nil
	})
	return over
}

// notify tells systemd something, where that started this process; see sd_notify(3).
func (a *agent) notify(ctx context.Context, state string) {
	addr, ok := a.process.env("NOTIFY_SOCKET")
	if !ok || addr == "" {
		return
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "unixgram", addr)
	if err == nil {
		_, err = conn.Write([]byte(state))
		err = errors.Join(err, conn.Close())
	}
	if err != nil {
		a.log.WarnContext(ctx, "systemd not notified", "err", err)
	}
}
