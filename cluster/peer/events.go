package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	"srsx/lb/jobs"
)

// eventLog logs each change of the members, the majority and the disk once, and its end. It
// compares states, so every peer logs the same events, however it learned of them.
type eventLog struct {
	*condition

	onPoll func() // other work that shares the wake-up

	members  map[string]memberState // by id, as last logged
	joinedAt time.Time              // when this peer logged that it had joined; zero: not yet
	outage   time.Time              // start of the logged loss of the majority; zero: none
	fragile  fragility
	refused  time.Time // when the disk last refused a write; zero: it works
}

// memberState is what the log has said about a member.
type memberState struct {
	epoch                     uint64
	name                      string
	listed                    time.Time // when it was first seen in the configuration
	met                       bool      // gossip has shown it alive
	voter, failed, diskFailed bool
}

func (l *eventLog) run(ctx context.Context) error {
	for jobs.Sleep(ctx, async.UntilNext(pollInterval)) {
		if l.gossip.Removed() { // gossip has logged it
			MarkLeft(l.config.Dir)
			break
		}
		self, _ := l.gossip.Member(l.id)
		if !self.Leaving && !errors.Is(l.node.Decisive(), node.ErrClosed) {
			l.checkDisk(ctx, self)
			l.checkMembers(ctx)
			l.checkMajority(ctx)
			l.checkFragility(ctx)
			l.onPoll()
		}
	}
	return nil
}

// report writes a sentence for people. The key "event" is for scripts.
func (l *eventLog) report(ctx context.Context, level slog.Level, event, text string, args ...any) {
	l.log.With("event", event).Log(ctx, level, text, args...) //nolint:sloglint // see above
}

// checkDisk also gossips the disk's condition. The store's watchdog logs a stall itself.
func (l *eventLog) checkDisk(ctx context.Context, self gossip.Member) {
	err := l.node.WriteError()
	switch {
	case err != nil:
		if l.refused.IsZero() {
			l.report(ctx, slog.LevelError, "disk-failed", diskFault(err)+": this peer takes no part in decisions, media goes on",
				"err", err, "do", l.diskRemedy())
		}
		l.refused = time.Now()
	case !l.refused.IsZero() && time.Since(l.refused) > diskSettling:
		l.refused = time.Time{}
		l.report(ctx, slog.LevelInfo, "disk-ok", "disk takes writes again")
	}
	if failed := !l.refused.IsZero() || l.node.Status().Fenced; failed != self.DiskFailed {
		_ = l.gossip.UpdateMeta(func(m *gossip.Meta) { m.DiskFailed = failed }) // a flag always fits
	}
}

func (l *eventLog) checkMembers(ctx context.Context) {
	if !l.isMember() {
		return // the log that it receives contains past configurations
	}
	voters := l.census()
	servers := l.node.Servers()
	listed := make(map[string]bool, len(servers))
	for _, s := range servers {
		listed[s.ID] = true
	}
	for id, was := range l.members {
		if listed[id] {
			continue
		}
		delete(l.members, id)
		event := "peer-left"
		text := fmt.Sprintf("%s left the cluster; %s alive", was.name, voters)
		if slices.ContainsFunc(l.Alive(), func(m gossip.Member) bool { return m.Name == was.name && m.ID != id }) {
			event = "peer-replaced"
			text = was.name + " is replaced by an empty peer of the same name"
		}
		l.report(ctx, slog.LevelInfo, event, text, "peer", was.name)
	}
	for _, s := range servers {
		l.checkMember(ctx, s, voters)
	}
	if l.joinedAt.IsZero() && l.joined.Load() {
		l.joinedAt = time.Now()
		l.report(ctx, slog.LevelInfo, "joined", fmt.Sprintf("joined the cluster as a %s; %s alive", l.members[l.id].role(), voters))
	}
}

func (s memberState) role() string {
	if s.voter {
		return "voter"
	}
	return "replica"
}

func (l *eventLog) checkMember(ctx context.Context, s node.Server, voters census) {
	m, _ := l.gossip.Member(s.ID)
	was, known := l.members[s.ID]
	now := memberState{
		name: cmp.Or(m.Name, was.name, s.Addr), listed: cmp.Or(was.listed, time.Now()), met: was.met || m.State == gossip.Alive,
		epoch: m.Epoch, voter: s.Voter, diskFailed: m.DiskFailed && s.ID != l.id,
	}
	expected := now.met || time.Since(now.listed) > meetAllowance
	now.failed = expected && m.State != gossip.Alive
	if m.State == gossip.Left {
		return // its removal follows
	}
	l.members[s.ID] = now
	report := func(level slog.Level, event, format string) {
		l.report(ctx, level, event, fmt.Sprintf(format, now.name, voters), "peer", now.name)
	}
	switch {
	case now.failed && !was.failed:
		report(slog.LevelWarn, "peer-failed", "%s failed; %s left")
	case was.failed && !now.failed:
		report(slog.LevelInfo, "peer-alive", "%s is back; %s alive")
	case now.diskFailed && !was.diskFailed:
		report(slog.LevelWarn, "peer-disk-failed", "%s cannot write to its disk; %s left")
	case was.diskFailed && !now.diskFailed:
		report(slog.LevelInfo, "peer-disk-ok", "%s writes to its disk again; %s alive")
	case l.joinedAt.IsZero(): // the members that this peer finds are no news
	case now.met && !was.met && now.listed.After(l.joinedAt):
		report(slog.LevelInfo, "peer-joined", "%s joined as a "+now.role()+"; %s alive")
	case was.met && now.epoch > was.epoch:
		report(slog.LevelInfo, "peer-restarted", "%s restarted; %s alive")
	case known && now.voter != was.voter:
		report(slog.LevelInfo, "peer-role", "%s is a "+now.role()+" now; %s alive")
	}
}

func (l *eventLog) checkMajority(ctx context.Context) {
	why := l.decisive()
	since := cmp.Or(l.node.Status().LeaderlessSince, time.Now())
	leaderless := errors.Is(why, node.ErrNoLeader) && time.Since(since) > l.config.scale(electionAllowance)
	lost := leaderless || errors.Is(why, errNoWriters)
	switch {
	case why == nil && !l.outage.IsZero():
		l.report(ctx, slog.LevelInfo, "majority-restored", "majority restored: new streams are accepted",
			"after", time.Since(l.outage).Round(time.Second))
		l.outage = time.Time{}
	case lost && l.outage.IsZero() && l.isMember():
		l.outage = since
		effect := "new streams are refused"
		if l.config.ServesAlone {
			effect = "changes are refused"
		}

		l.report(ctx, slog.LevelError, "majority-lost", "majority lost: "+effect,
			"do", "srsx doctor names the missing voters; placed streams continue")
	}
}

// fragility is a period in which several peers have too few voters to lose one.
type fragility struct {
	since  time.Time // zero: the cluster has enough voters, or is one peer
	logged bool
}

// checkFragility warns that a second peer cannot take over from the first.
func (l *eventLog) checkFragility(ctx context.Context) {
	const enoughVoters = 3
	servers := l.node.Servers()
	var voters []string
	for _, s := range servers {
		if s.Voter {
			voters = append(voters, cmp.Or(l.NameOf(s.ID), s.Addr))
		}
	}
	if l.joinedAt.IsZero() || len(servers) < 2 || len(voters) >= enoughVoters || l.config.ServesAlone {
		l.fragile = fragility{}
		return
	}
	l.fragile.since = cmp.Or(l.fragile.since, time.Now())
	if l.fragile.logged || time.Since(l.fragile.since) < formingAllowance {
		return
	}
	l.fragile.logged = true
	slices.Sort(voters)
	l.report(ctx, slog.LevelWarn, "too-few-voters", "one failure stops new streams: the cluster cannot lose "+strings.Join(voters, " or "),
		"do", "add a peer, so that three can vote; it needs no clients; or set serve-alone on both peers")
}
