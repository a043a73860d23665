package peer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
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

func (p *Peer) nameTaken(holder gossip.Member) *conditionError {
	if holder.Gossip == p.gossip.Addr() {
		return &conditionError{
			fmt.Errorf("the cluster still lists the previous %s at this address", holder.Name),
			"wait a few seconds: this peer replaces it",
		}
	}
	return &conditionError{
		fmt.Errorf("name is taken: the peer at %s is called %s too", holder.Gossip, holder.Name),
		"if that peer is dead, an empty peer replaces it within seconds; otherwise start this one with another -node",
	}
}

// Decisive returns nil if this peer can place streams. Otherwise the error gives the root cause,
// and has a method Remedy() string if an operator can help.
func (p *Peer) Decisive() error {
	err := p.Node.Decisive()
	switch refused := p.WriteError(); {
	case errors.Is(err, node.ErrClosed):
		return err
	case p.gossip.Removed():
		return errRemoved
	case refused != nil:
		return &conditionError{fmt.Errorf("%s: %w", diskFault(refused), refused), p.diskRemedy()}
	case errors.Is(err, node.ErrFenced):
		return &conditionError{err, p.diskRemedy()}
	case errors.Is(err, node.ErrHalted):
		return &conditionError{err, "install the release of the other peers, or restart this one with an empty -data-dir"}
	case err != nil:
		return p.whyNoLeader()
	}
	if voters := p.census(); voters.diskFailed && !voters.hasMajority() { // they still follow the leader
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

func (p *Peer) diskRemedy() string {
	return "free or repair the disk (df -h " + p.config.Dir.Path(".") + "); the peer then recovers by itself"
}

func (p *Peer) whyNoLeader() *conditionError {
	if m, ok := p.gossip.Namesake(); ok && !p.joined.Load() {
		return p.nameTaken(m)
	}
	if reason, _ := p.waiting(); reason != "" {
		return &conditionError{
			errors.New("not in a cluster yet: " + reason),
			"check -retry-join and -bootstrap-expect, and run srsx doctor on the other peers",
		}
	}
	voters := p.census()
	if voters.hasMajority() {
		return &conditionError{
			fmt.Errorf("%w: no majority of the %d voters has answered yet", node.ErrNoLeader, voters.total),
			"if this outlasts an election, check srsx members and the -cluster port of each voter",
		}
	}
	missing := strings.Join(voters.missing, ", ")
	return &conditionError{
		fmt.Errorf("%w: no majority: %s left, without %s", node.ErrNoLeader, voters, missing),
		"start or reconnect " + missing + "; if their data is lost, follow " + p.config.Dir.Path("peers.info"),
	}
}

// census counts the voters.
type census struct {
	total      int
	missing    []string // sorted names of those that have failed or cannot write
	diskFailed bool     // at one of them at least
}

func (c census) hasMajority() bool { return c.total-len(c.missing) > c.total/2 }
func (c census) String() string {
	return fmt.Sprintf("%d of %d voters", c.total-len(c.missing), c.total)
}

func (p *Peer) census() (c census) {
	for _, s := range p.Servers() {
		if !s.Voter {
			continue
		}
		c.total++
		if m, _ := p.gossip.Member(s.ID); m.State != gossip.Alive || m.DiskFailed {
			c.missing = append(c.missing, cmp.Or(m.Name, s.Addr))
			c.diskFailed = c.diskFailed || m.DiskFailed
		}
	}
	slices.Sort(c.missing)
	return c
}
