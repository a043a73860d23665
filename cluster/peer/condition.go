package peer

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"

	"srsx/cluster/node"
	"srsx/cluster/release"
)

// conditionError says why a peer cannot place streams or is not ready, and what to do about it.
type conditionError struct {
	cause  error
	remedy string
}

func (e *conditionError) Error() string { return e.cause.Error() }
func (e *conditionError) Unwrap() error { return e.cause }

// Remedy returns the operator's next step.
func (e *conditionError) Remedy() string { return e.remedy }

var errNoWriters = errors.New("no majority can write to its disk")

var errRemoved = &conditionError{
	errors.New("this peer was removed from the cluster"),
	"restart it to rejoin, or stop it if it should stay out",
}

// condition finds out whether this peer has joined and can place streams, and why not.
type condition struct {
	*roster

	founder   *founder
	wasMember bool        // when the peer opened
	joined    atomic.Bool // see awaitJoined
}

// isMember reports whether this peer has joined, in this run or before.
func (c *condition) isMember() bool { return c.wasMember || c.joined.Load() }

// decisive implements [Peer.Decisive].
func (c *condition) decisive() error {
	err := c.node.Decisive()
	refused := c.node.WriteError()
	switch {
	case errors.Is(err, node.ErrClosed):
		return err
	case c.gossip.Removed():
		return errRemoved
	case refused != nil:
		return &conditionError{fmt.Errorf("%s: %w", diskFault(refused), refused), c.diskRemedy()}
	case errors.Is(err, node.ErrFenced):
		return &conditionError{err, c.diskRemedy()}
	case errors.Is(err, node.ErrHalted):
		return &conditionError{err, "install the release of the other peers, or restart this one with an empty -data-dir"}
	case err != nil:
		return c.whyNoLeader()
	}
	if voters := c.census(); voters.diskFailed && !voters.hasMajority() { // they still follow the leader
		return &conditionError{
			fmt.Errorf("%w: %s left", errNoWriters, voters), "check the disks and processes of " + strings.Join(voters.missing, ", "),
		}
	}
	return nil
}

// diskFault names the cause of a refused write. bbolt flattens some errors to text.
func diskFault(err error) string {
	if text := err.Error(); strings.Contains(text, syscall.ENOSPC.Error()) || strings.Contains(text, syscall.EDQUOT.Error()) {
		return "disk full"
	}
	return "disk refuses writes"
}

func (c *condition) diskRemedy() string {
	return "free or repair the disk (df -h " + c.config.Dir.Path(".") + "); the peer then recovers by itself"
}

func (c *condition) whyNoLeader() *conditionError {
	if m, ok := c.gossip.Namesake(); ok && !c.joined.Load() {
		return c.founder.nameTaken(m)
	}
	reason, _ := c.founder.waiting()
	for _, m := range c.gossip.TooOld() {
		if reason != "" || c.isVoter(m.ID) {
			return &conditionError{fmt.Errorf("%w: %w", node.ErrNoLeader, m.CheckRelease()), release.Remedy}
		}
	}
	if reason != "" {
		return &conditionError{
			errors.New("not in a cluster yet: " + reason),
			"check -join or -retry-join, and -bootstrap-expect; run srsx doctor on the other peers",
		}
	}
	voters := c.census()
	if voters.hasMajority() {
		return &conditionError{
			fmt.Errorf("%w: no majority of the %d voters has answered yet", node.ErrNoLeader, voters.total),
			"if this outlasts an election, check srsx members and the -cluster port of each voter",
		}
	}
	missing := strings.Join(voters.missing, ", ")
	return &conditionError{
		fmt.Errorf("%w: no majority: %s left, without %s", node.ErrNoLeader, voters, missing),
		"start or reconnect " + missing + "; if their data is lost, follow " + c.config.Dir.Path("peers.info"),
	}
}
