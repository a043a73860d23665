package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/datagram"
	"srsx/proxy/handover"
	"srsx/proxy/listen"
)

// inheritedVar names, in the environment of a process that takes another's place, the
// files that it got, from descriptor 3 on: a link to the other process, the lock of the
// data directory, and the ports.
const (
	inheritedVar     = "SRSX_INHERITED"
	firstInherited   = 3
	inheritedLink    = "link"
	inheritedLock    = "lock"
	inheritedLane    = " lane" // behind a flag: where datagrams pass between the two
	nameSeparator    = ";"
	handoverPatience = time.Minute // for what the other process has to do when it takes over
)

// inheritance is the files by name; nil: there is no process before this one.
type inheritance map[string]*os.File

func inherit(env func(string) (string, bool)) inheritance {
	names, ok := env(inheritedVar)
	if !ok || names == "" {
		return nil
	}
	files := make(inheritance)
	for i, name := range strings.Split(names, nameSeparator) {
		unix.CloseOnExec(firstInherited + i)
		files[name] = os.NewFile(uintptr(firstInherited+i), name)
	}
	return files
}

// take returns a file, which is the caller's then; nil: there is none of that name.
func (i inheritance) take(name string) *os.File {
	f := i[name]
	delete(i, name)
	return f
}

// close closes what nobody has taken, such as ports that are configured no more.
func (i inheritance) close() {
	for _, f := range i {
		_ = f.Close()
	}
}

// descriptor lends the descriptor of a port.
type descriptor func(use func(fd uintptr)) error

// opener opens the TCP port of a flag, or takes over the one that the process before has.
func (a *agent) opener(flag string) func(context.Context, string) (net.Listener, error) {
	return func(ctx context.Context, addr string) (ln net.Listener, err error) {
		name := flag + " " + addr
		if f := a.inherited.take(name); f != nil {
			defer f.Close() //nolint:errcheck // the listener has a copy
			ln, err = net.FileListener(f)
		} else {
			ln, err = listen.OpenTCP(ctx, addr)
		}
		if err != nil {
			return nil, err
		}
		if tcp, ok := ln.(*net.TCPListener); ok {
			raw, err := tcp.SyscallConn()
			if err != nil {
				return nil, errors.Join(err, ln.Close())
			}
			a.ports[name] = raw.Control
		}
		return ln, nil
	}
}

// openUDP is the same for a UDP port.
func (a *agent) openUDP(ctx context.Context, addr, flag string) (*datagram.Socket, error) {
	name := flag + "/udp " + addr
	socket, err := a.inheritUDP(name, flag)
	if socket == nil && err == nil {
		socket, err = datagram.Listen(ctx, addr, flag)
	}
	if err != nil {
		return nil, fmt.Errorf("-%s: %w", flag, err)
	}
	a.ports[name] = socket.Control
	return socket, nil
}

func (a *agent) inheritUDP(name, flag string) (*datagram.Socket, error) {
	f, lane := a.inherited.take(name), a.inherited.take(flag+inheritedLane)
	if f == nil || lane == nil {
		return nil, nil //nolint:nilnil // there is none, and that is no error
	}
	defer f.Close()    //nolint:errcheck // the socket has a copy
	defer lane.Close() //nolint:errcheck // likewise
	packets, err := net.FilePacketConn(f)
	if err != nil {
		return nil, err
	}
	conn, ok := packets.(*net.UDPConn)
	if !ok {
		return nil, errors.Join(fmt.Errorf("%s is no UDP port", name), packets.Close())
	}
	socket, err := datagram.New(conn, nil)
	if err != nil {
		return nil, err
	}
	other, err := net.FileConn(lane)
	if err != nil {
		return nil, errors.Join(err, socket.Close())
	}
	socket.Precede(other)
	return socket, nil
}

// succeed waits until the process before this one decides no more, and takes over what it
// knew. All that may fail without harm has to come before it.
func (a *agent) succeed(ctx context.Context) error {
	f := a.inherited.take(inheritedLink)
	if f == nil {
		return nil
	}
	defer f.Close() //nolint:errcheck // the connection has a copy
	conn, err := net.FileConn(f)
	if err != nil {
		return fmt.Errorf("%s: %w", inheritedVar, err)
	}
	ctx, cancel := context.WithTimeout(ctx, handoverPatience)
	defer cancel()
	a.predecessor = handover.NewPredecessor(conn)
	if a.estate, err = a.predecessor.Ready(ctx); err != nil {
		return errors.Join(err, conn.Close())
	}
	return nil
}

// epoch is that of this run of the peer, for what its sessions hold: those of the process
// before are among them.
func (a *agent) epoch(now time.Time) uint64 {
	if a.estate.Epoch == 0 {
		a.estate.Epoch = uint64(now.UnixMilli()) //nolint:gosec // after 1970
	}
	return a.estate.Epoch
}

// openAlone opens the backend of a peer that is alone.
func (a *agent) openAlone() error {
	c := &a.config
	config := local.Config{Peer: a.node, Policy: c.policy(), TTL: c.originTTL, Limits: c.sections.Limits.decisions()}
	if len(a.estate.State) > 0 {
		var err error
		if config.Former, err = fsm.Restore(bytes.NewReader(a.estate.State)); err != nil {
			return fmt.Errorf("state of the process before: %w", err)
		}
		for _, o := range config.Former.Origins() {
			if o.Static { // and perhaps configured no more
				a.static[o.ID] = lb.Registration{Origin: o}
			}
		}
	}
	a.balancer = local.New(config)
	a.estate.State = nil
	return nil
}

// takeOver returns when this process may serve.
func (a *agent) takeOver(ctx context.Context) error {
	if a.predecessor == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, handoverPatience)
	defer cancel()
	return a.predecessor.TakeOver(ctx)
}

// followPredecessor has the process before read the UDP ports no more once this one does,
// and follows it until its last session has ended.
func (a *agent) followPredecessor(ctx context.Context) {
	if a.predecessor == nil {
		return
	}
	total, _ := a.router.Counts()
	a.log.InfoContext(ctx, "took over", "from", syscall.Getppid(), "sessions", total)
	a.serving.Go(func() error {
		for _, socket := range a.datagrams() {
			select {
			case <-socket.Started():
			case <-ctx.Done():
			}
		}
		if err := a.predecessor.Reading(); err != nil {
			a.log.WarnContext(ctx, "the process before this one has ended", "err", err)
		}
		defer a.predecessor.Close() //nolint:errcheck // it has ended, or goes on by itself
		a.predecessor.Run(ctx, a.router)
		a.log.InfoContext(ctx, "the process before this one is done")
		return nil
	})
}
