package rpc

import (
	"errors"
	"fmt"
)

// Every error of Call matches one of these, or is the [CallError] of a handler that has run.
var (
	// ErrNotExecuted means that no handler saw the request or ever will. A retry is safe.
	ErrNotExecuted = errors.New("request was not executed")
	// ErrUnknownOutcome means that the request was sent but no reply came. Retry it only if it is
	// idempotent.
	ErrUnknownOutcome = errors.New("request may or may not have been executed")
)

var (
	errClosed    = errors.New("exchange is closed")
	errUnused    = errors.New("connection was not used")
	errConnEnded = errors.New("connection ended")
)

// Code identifies an error on the wire.
type Code uint16

// The numbers never change.
const (
	CodeFailed      Code = 1  // a handler's error without a code
	CodeUnknownKind Code = 2  // no handler for the kind; not executed
	CodeBusy        Code = 3  // too many requests in flight; not executed
	FirstCode       Code = 16 // the lowest code for applications
)

// CallError is an error from the remote peer. A handler returns one to choose the code. Any other
// error is sent as [CodeFailed].
type CallError struct {
	Code Code
	Text string // up to 4 KB
}

func (e *CallError) Error() string {
	switch e.Code {
	case CodeFailed:
		return e.Text
	case CodeUnknownKind:
		return "peer does not know this kind of request"
	case CodeBusy:
		return "too many requests in flight to this peer"
	default:
		return fmt.Sprintf("%s (code %d)", e.Text, e.Code)
	}
}

// Is reports whether the code says that nothing was executed.
func (e *CallError) Is(target error) bool {
	refused := e.Code == CodeUnknownKind || e.Code == CodeBusy
	return target == ErrNotExecuted && refused
}

func asCallError(err error) *CallError {
	if e := (*CallError)(nil); errors.As(err, &e) {
		return e
	}
	return &CallError{Code: CodeFailed, Text: err.Error()}
}

func endedBy(cause error) error { return fmt.Errorf("%w: %w", errConnEnded, cause) }

func notExecuted(cause error) error { return fmt.Errorf("%w: %w", ErrNotExecuted, cause) }

func unknownOutcome(cause error) error { return fmt.Errorf("%w: %w", ErrUnknownOutcome, cause) }
