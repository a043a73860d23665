// Package panics makes a panic end one session instead of the process.
//
// Code that starts to work for a session (a goroutine, a timer, an event or a datagram) defers
// [Recover] with a function that ends that session. A lock that such code takes while it parses
// must be released by defer. Without a panic, no function of this package allocates.
//
// A panic in fsm, lb or cluster still ends the process, on whichever goroutine it happens.
package panics

import "errors"

// ErrPanic is the reason with which a session ends after a panic. Clients may see its text.
var ErrPanic = errors.New("internal error")

// Recover stops a panic, reports it and calls end with [ErrPanic]. end may be nil. Recover works
// only if it is itself the deferred function.
func Recover(end func(reason error)) {
	value := recover()
	if value == nil {
		return
	}
	report(value)
	if end != nil {
		end(ErrPanic)
	}
}

// Unwind is [Recover] for a function that holds only a part of a session. The panic continues after
// release, up to a Recover that does not report it again.
func Unwind(release func(reason error)) {
	value := recover()
	if value == nil {
		return
	}
	report(value)
	release(ErrPanic)
	panic(ErrPanic)
}

// Call returns the error of f, or [ErrPanic] if f panics.
func Call(f func() error) (err error) {
	defer Recover(func(reason error) { err = reason })
	return f()
}
