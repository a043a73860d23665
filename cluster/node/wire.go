package node

import (
	"context"
	"errors"
	"fmt"

	"srsx/fsm/wire"
)

// The kinds of requests between peers. The numbers never change.
const (
	kindPropose   byte = 1  // to the leader: forwarded commands
	kindAsk       byte = 2  // to the leader: Node.Ask
	kindReadIndex byte = 3  // to the leader: Node.Barrier
	kindConfirm   byte = 4  // to each voter: is this term current?
	kindTransfer  byte = 5  // to the leader: Node.TransferLeadership
	kindPosition  byte = 6  // to any peer: Node.Position
	kindEndorse   byte = 7  // to each voter: fast failover
	kindPoll      byte = 8  // to each voter: Node.Majority
	kindRestore   byte = 9  // to the leader: Node.RestoreSnapshot
	kindBackup    byte = 10 // from the leader: fetch a part of a backup
	// 11 is reserved.
	kindSuspend byte = 12 // to the leader: this replica fetches the log from a parent
	kindFetch   byte = 13 // to a parent: committed entries

	kindTrial   byte = 14 // to each voter: how well could it lead?
	kindWhyLeft byte = 15 // to a former leader: why has its term ended?

	kindFalseAlarm byte = 16 // to each voter: the last election was needless
)

// ErrUnsent matches an [RPC] error if the peer cannot have seen the request.
var ErrUnsent = errors.New("request not sent")

// errReserved holds the place of a code that is not in use.
var errReserved = errors.New("reserved error code")

// wireErrors lists the errors that have a code, which is the position from 1. Only append to it.
func wireErrors() []error {
	return []error{
		ErrNotLeader, ErrNoLeader, ErrUnknownOutcome, ErrClosed, ErrFenced, ErrHalted, errReserved,
		ErrUnknownMember, ErrNotFresh, ErrHasState, ErrTooLarge,
	}
}

const (
	codeNone  byte = 0
	codeOther byte = 255
)

// remoteError is an error received from another peer.
type remoteError struct {
	matches error // may be nil
	text    string
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.matches }

// appendError appends a code and, unless err is nil, the text.
func appendError(b []byte, err error) []byte {
	if err == nil {
		return append(b, codeNone)
	}
	code := codeOther
	for i, known := range wireErrors() {
		if errors.Is(err, known) {
			code = byte(i + 1)
			break
		}
	}
	return wire.AppendBytes(append(b, code), err.Error())
}

// indexReply is the reply to kindReadIndex and kindRestore.
func indexReply(index uint64, err error) []byte {
	if err != nil {
		return appendError(nil, err)
	}
	return wire.AppendUints([]byte{codeNone}, index)
}

// remoteErr reads the output of appendError.
func remoteErr(d *wire.Reader) error {
	code := d.Byte()
	if d.Failed {
		return wire.ErrMalformed
	}
	if code == codeNone {
		return nil
	}
	e := &remoteError{text: d.Text()}
	if all := wireErrors(); int(code) <= len(all) {
		e.matches = all[code-1]
	}
	return e
}

// safeToRetry reports whether a request had no effect and another leader may accept it.
func safeToRetry(err error) bool {
	for _, e := range []error{ErrNotLeader, ErrNoLeader, ErrClosed, ErrFenced, ErrHalted, ErrUnsent} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func malformed(kind string, from string) error {
	return fmt.Errorf("%s from %s: %w", kind, from, wire.ErrMalformed)
}

// call sends a request that may change something. Its error matches ErrUnsent or ErrUnknownOutcome.
func call(ctx context.Context, rpc RPC, to string, kind byte, request []byte) (*wire.Reader, error) {
	reply, err := rpc.Call(ctx, to, kind, request)
	if err != nil && !errors.Is(err, ErrUnsent) {
		err = fmt.Errorf("%w: ask %s: %w", ErrUnknownOutcome, to, err)
	}
	return &wire.Reader{Rest: reply}, err
}
