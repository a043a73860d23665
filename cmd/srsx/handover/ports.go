// Package handover implements the hot restart (docs/internals/adr/0024-hot-restart.md). The old process, the predecessor,
// starts its successor and passes it the ports and its state. The predecessor then only serves its
// remaining sessions. The successor mirrors them: it holds their placements, lists them and can
// end them.
//
//	predecessor                      successor
//	Ports.StartSuccessor  -files->   Inherit, Ports.ListenTCP, Ports.ListenUDP
//	                      <-ready-   Ports.AwaitPredecessor
//	Successor.HandOver    -state->   opens the backend, Predecessor.Mirror
//	                      <------>   Predecessor.TakeOver
//	Successor.Run         <------>   Predecessor.Run
//
// The two may be different versions, so file names, messages and frames must stay compatible.
package handover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/listen"
)

// EnvInherited is the variable that names the files a successor inherits, from descriptor 3 on.
const EnvInherited = "SRSX_INHERITED"

const (
	firstInherited  = 3
	nameSeparator   = ";"
	controlConnName = "link"  // the control connection
	lockName        = "lock"  // the lock of the data directory
	tunnelSuffix    = " lane" // after a flag: the tunnel of that UDP port
)

// Ports opens the ports of a process so that a successor can inherit them. Open all of them from
// one goroutine, before any other call.
type Ports struct {
	inherited map[string]*os.File                         // not yet claimed, by name
	controls  map[string]func(use func(fd uintptr)) error // as syscall.RawConn.Control, by name
	udp       map[string]*sharedSocket                    // by flag
}

// Inherit returns the ports of this process. names is the value of [EnvInherited].
func Inherit(names string) *Ports {
	p := &Ports{
		inherited: make(map[string]*os.File), controls: make(map[string]func(func(uintptr)) error),
		udp: make(map[string]*sharedSocket),
	}
	if names == "" {
		return p
	}
	for i, name := range strings.Split(names, nameSeparator) {
		unix.CloseOnExec(firstInherited + i)
		p.inherited[name] = os.NewFile(uintptr(firstInherited+i), name)
	}
	return p
}

// Lock returns the inherited lock of the data directory, or nil. The caller owns it.
func (p *Ports) Lock() *os.File {
	defer delete(p.inherited, lockName)
	return p.inherited[lockName]
}

// ListenTCP returns the inherited listener with this flag and address, or a new one.
func (p *Ports) ListenTCP(ctx context.Context, flag, addr string) (ln net.Listener, err error) {
	name := flag + " " + addr
	if f := p.inherited[name]; f != nil {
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
		p.controls[name] = raw.Control
	}
	return ln, nil
}

// ListenUDP returns the inherited socket with this flag and address, or a new one.
func (p *Ports) ListenUDP(ctx context.Context, flag, addr string) (*datagram.Socket, error) {
	name := flag + "/udp " + addr
	s := new(sharedSocket)
	var err error
	if f, tunnelFile := p.inherited[name], p.inherited[flag+tunnelSuffix]; f != nil && tunnelFile != nil {
		err = s.inherit(f, tunnelFile)
	} else {
		s.Socket, err = datagram.Listen(ctx, addr, flag)
	}
	if err != nil {
		return nil, err
	}
	p.controls[name] = s.Control
	p.udp[flag] = s
	return s.Socket, nil
}

// export returns a duplicate of every port, and a new tunnel for every UDP port. The caller
// closes the files, also after an error.
func (p *Ports) export(tunnels map[*sharedSocket]net.Conn) (files []*os.File, err error) {
	for name, control := range p.controls {
		var fd int
		var dupErr error
		err = control(func(port uintptr) { fd, dupErr = unix.FcntlInt(port, unix.F_DUPFD_CLOEXEC, 0) })
		err = errors.Join(err, dupErr)
		if err != nil {
			return files, fmt.Errorf("%s: %w", name, err)
		}
		files = append(files, os.NewFile(uintptr(fd), name))
	}
	for flag, s := range p.udp {
		ours, theirs, err := socketPair(flag + tunnelSuffix)
		if err != nil {
			return files, err
		}
		tunnels[s] = ours
		files = append(files, theirs)
	}
	return files, nil
}

// socketPair returns two connected sockets, one of them as a file for a child process.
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
	f := os.NewFile(uintptr(ends[0]), name)
	theirs = os.NewFile(uintptr(ends[1]), name)
	defer f.Close() //nolint:errcheck // the connection has a copy
	ours, err = net.FileConn(f)
	if err != nil {
		return nil, nil, errors.Join(err, theirs.Close())
	}
	return ours, theirs, nil
}
