package node

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"srsx/cluster/internal/async"
	"srsx/fsm/wire"
)

// Only a leader knows why it has left its office, so the other peers ask it.

// Change is a change of the leader.
type Change struct {
	Leadership

	Reason string // why the leader before has gone; empty for the first that this peer knows
}

// succession remembers the changes of the leader.
type succession struct {
	own    atomic.Pointer[Change] // why this peer last left the office, with that term
	latest atomic.Pointer[Change]
}

func (s *succession) note(term uint64, reason string) {
	s.own.Store(&Change{Leadership{Term: term}, reason})
}

func (s *succession) reasonOf(term uint64) string {
	if own := s.own.Load(); own != nil && own.Term == term {
		return own.Reason
	}

	return ""
}

func (s *succession) handleWhyLeft(_ context.Context, _ string, request []byte) ([]byte, error) {
	return []byte(s.reasonOf((&wire.Reader{Rest: request}).Uint())), nil
}

// LastChange returns the leader, once this peer knows why it has changed.
func (n *Node) LastChange() Change { return *n.succession.latest.Load() }

// logChanges logs each change of the leader, with its reason.
func (n *Node) logChanges(ctx context.Context) {
	var last, former Leadership // former had a leader
	var silentSince time.Time   // see watchOffice

	for {
		l, _, err := n.leaders.await(ctx, func(l Leadership) bool { return l != last })
		if err != nil {
			return
		}

		// On very busy hosts, the lease ends before the first commit.
		wasElected := last.Leader == n.self && last.Term > former.Term
		if wasElected && l.Leader != n.self && !n.fenced.Load() && n.WriteError() == nil {
			n.announceFalseAlarm(ctx)
		}

		last = l

		level := slog.LevelDebug // the election is not over
		change := Change{Leadership: l}
		if l.Leader != "" && (l.Leader != n.self || l.Established) {
			if time.Since(silentSince) < n.config.scale(falseAlarmTime) {
				n.announceFalseAlarm(ctx)
			}

			silentSince = time.Time{}
			level = slog.LevelInfo
			change.Reason = n.whyLeft(ctx, former, l)
			former = l
		}
		if l.Leader == "" || level == slog.LevelInfo {
			n.succession.latest.Store(&change)
		}

		n.log.Log(ctx, level, "leadership changed",
			"leader", n.config.name(l.Leader), "term", l.Term, "established", l.Established, "reason", change.Reason)
		if l.Established {
			silentSince = n.watchOffice(ctx, l)
		}
	}
}

// watchOffice returns when this peer's term has ended, and notes why. It wakes up together with the heartbeats.
// If a timeout has ended the term, it returns when the silence began, and otherwise zero.
func (n *Node) watchOffice(ctx context.Context, office Leadership) (silentSince time.Time) {
	var lease, pause time.Duration
	var pausedAt time.Time
	for current := office; current == office && ctx.Err() == nil; {
		began := time.Now()
		waiting, cancel := context.WithTimeout(ctx, async.UntilNext(n.transport.heartbeatInterval()))
		current, _, _ = n.leaders.await(waiting, func(l Leadership) bool { return l != office })
		cancel()

		lease = time.Duration(n.transport.lease.Load())
		if took := time.Since(began); took > lease*3/4 {
			pause = took
			pausedAt = time.Now()
		}
	}

	if n.succession.reasonOf(office.Term) != "" {
		return time.Time{}
	}

	silentSince = time.Now().Add(-lease)
	reason := fmt.Sprintf("no majority answered it for %s", lease)
	if time.Since(pausedAt) < 4*lease {
		silentSince = pausedAt.Add(-pause)
		reason = fmt.Sprintf("its process did not run for %s, and its lease is %s", pause.Round(100*time.Millisecond), lease)
	}
	if n.fenced.Load() || n.WriteError() != nil {
		silentSince = time.Time{}
		reason = "its disk hangs or refuses writes"
	}

	n.succession.note(office.Term, reason)

	return silentSince
}

func (n *Node) whyLeft(ctx context.Context, former, next Leadership) string {
	if former.Leader == "" || former.Term == next.Term { // this peer had only lost sight of it
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, n.config.scale(positionTimeout))
	defer cancel()

	reason := n.succession.reasonOf(former.Term)
	if former.Leader != n.self {
		reply, _ := n.rpc.Call(ctx, former.Leader, kindWhyLeft, wire.AppendUints(nil, former.Term))
		reason = string(reply)
	}

	switch {
	case reason != "":
		return n.config.name(former.Leader) + " stopped leading: " + reason
	case n.failover.isDead(former.Leader, former.Term):
		return "the process of " + n.config.name(former.Leader) + " has ended"
	default:
		return n.config.name(former.Leader) + " stopped leading, and has not said why: see its log, or check its host and network"
	}
}
