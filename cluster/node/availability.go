package node

import "sync/atomic"

// availability says whether this peer accepts requests.
type availability struct {
	machine *machine
	closing <-chan struct{} // closed when Close begins
	fenced  atomic.Bool     // see Node.watchDisk
}

// check returns the reason why this peer accepts no requests, or nil.
func (a *availability) check() error {
	select {
	case <-a.closing:
		return ErrClosed
	default:
	}
	if a.fenced.Load() {
		return ErrFenced
	}
	_, halted := a.machine.position()
	return halted
}
