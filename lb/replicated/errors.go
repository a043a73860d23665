package replicated

import (
	"errors"
	"fmt"
	"slices"

	"srsx/fsm"
	"srsx/lb"
)

// errorKind relates an error of lb.Balancer to its code between peers and to the
// errors of the state machine that cause it.
type errorKind struct {
	code   byte
	err    error
	causes []error
}

var errorKinds = []errorKind{ //nolint:gochecknoglobals // a constant table
	{7, lb.ErrNoRoom, []error{fsm.ErrNoRoom}},
	{1, lb.ErrNoOrigin, []error{fsm.ErrNoCandidate}},
	{2, lb.ErrLimit, []error{fsm.ErrFull}},
	{3, lb.ErrConflict, []error{fsm.ErrStale, fsm.ErrOriginDown, fsm.ErrDraining, fsm.ErrFound}},
	{4, lb.ErrNotFound, []error{fsm.ErrUnknownOrigin, fsm.ErrUnknownStream}},
	{5, lb.ErrDuplicateOrigin, nil},
	{6, lb.ErrUndecided, nil},
}

const codeOther = 255

func codeOf(err error) byte {
	is := func(target error) bool { return errors.Is(err, target) }
	for _, kind := range errorKinds {
		if is(kind.err) || slices.ContainsFunc(kind.causes, is) {
			return kind.code
		}
	}

	return codeOther
}

// codedError matches the lb error of its code, on this peer or after it was sent
// to another. Code 0 on the wire means no error.
type codedError struct {
	Code  byte
	Text  string
	cause error // not sent
}

func (e *codedError) Error() string { return e.Text }
func (e *codedError) Unwrap() error { return e.cause }

func (e *codedError) Is(target error) bool {
	return slices.ContainsFunc(errorKinds, func(kind errorKind) bool {
		return kind.code == e.Code && errors.Is(kind.err, target)
	})
}

// translate makes an error of the state machine match its lb error too.
func translate(err error) error {
	if err == nil {
		return nil
	}

	return &codedError{Code: codeOf(err), Text: err.Error(), cause: err}
}

// undecided wraps an error of the Node.
func undecided(err error) error {
	if errors.Is(err, lb.ErrClosed) || errors.Is(err, lb.ErrUndecided) {
		return err
	}

	return fmt.Errorf("%w: %w", lb.ErrUndecided, err)
}
