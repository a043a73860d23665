package peer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
)

const (
	pollInterval = 500 * time.Millisecond
	// electionAllowance is how long the cluster may lack a leader before that is an outage.
	// Config.Multiplier scales it.
	electionAllowance = 3 * time.Second
	// meetAllowance is the time that gossip gets to find a member, which it lists as failed until then.
	meetAllowance = 10 * time.Second
	// diskSettling is how long writes must succeed again. A full disk still accepts some.
	diskSettling = 3 * time.Second
)

// sleepAligned sleeps until the next multiple of pollInterval, so that the pollers of an idle peer
// share one wake-up. It returns false if ctx ends.
func sleepAligned(ctx context.Context) bool {
	return async.Sleep(ctx, pollInterval-time.Duration(time.Now().UnixNano())%pollInterval)
}

// eventLog logs each change of the members, the majority and the disk once, and its end. It
// compares states, so every peer logs the same events, however it learnt of them.
type eventLog struct {
	peer *Peer

	members map[string]standing // by id, as last logged
	joined  time.Time           // when this peer logged that it had joined; zero: not yet
	outage  time.Time           // start of the logged loss of the majority; zero: none
	refused time.Time           // when the disk last refused a write; zero: it works
}

// standing is what the log has said about a member.
type standing struct {
	epoch                     uint64
	name                      string
	listed                    time.Time // when it was first seen in the configuration
	met                       bool      // gossip has shown it alive
	voter, failed, diskFailed bool
}

func (p *Peer) logEvents(ctx context.Context) error {
	l := eventLog{peer: p, members: make(map[string]standing)}
	for sleepAligned(ctx) {
		if p.gossip.Removed() { // gossip has logged it
			MarkLeft(p.config.Dir)
			break
		}
		if self, _ := p.gossip.Member(p.id); !self.Leaving && !errors.Is(p.Node.Decisive(), node.ErrClosed) {
			l.checkDisk(ctx, self)
			l.checkMembers(ctx)
			l.checkMajority(ctx)
		}
	}
	return nil
}

// log writes a sentence for people. The key "event" is for scripts.
func (l *eventLog) log(ctx context.Context, level slog.Level, event, text string, args ...any) {
	l.peer.log.With("event", event).Log(ctx, level, text, args...) //nolint:sloglint // see above
}

// checkDisk also gossips the disk's condition. The store's watchdog logs a stall itself.
func (l *eventLog) checkDisk(ctx context.Context, self gossip.Member) {
	p := l.peer
	switch err := p.WriteError(); {
	case err != nil:
		if l.refused.IsZero() {
			l.log(ctx, slog.LevelError, "disk-failed", diskFault(err)+": this peer takes no part in decisions, media goes on", "err", err, "do", p.diskRemedy())
		}
		l.refused = time.Now()
	case !l.refused.IsZero() && time.Since(l.refused) > diskSettling:
		l.refused = time.Time{}
		l.log(ctx, slog.LevelInfo, "disk-ok", "disk takes writes again")
	}
	if failed := !l.refused.IsZero() || p.Status().Fenced; failed != self.DiskFailed {
		_ = p.gossip.UpdateMeta(func(m *gossip.Meta) { m.DiskFailed = failed }) // a flag always fits
	}
}

func (l *eventLog) checkMembers(ctx context.Context) {
	p := l.peer
	if !p.wasMember && !p.joined.Load() {
		return // the log that it receives contains past configurations
	}
	voters := p.census()
	servers := p.Servers()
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
		if slices.ContainsFunc(p.Alive(), func(m gossip.Member) bool { return m.Name == was.name && m.ID != id }) {
			event = "peer-replaced"
			text = was.name + " is replaced by an empty peer of the same name"
		}
		l.log(ctx, slog.LevelInfo, event, text, "peer", was.name)
	}
	for _, s := range servers {
		l.checkMember(ctx, s, voters)
	}
	if l.joined.IsZero() && p.joined.Load() {
		l.joined = time.Now()
		l.log(ctx, slog.LevelInfo, "joined", fmt.Sprintf("joined the cluster as a %s; %s alive", l.members[p.id].role(), voters))
	}
}

func (s standing) role() string {
	if s.voter {
		return "voter"
	}
	return "replica"
}

func (l *eventLog) checkMember(ctx context.Context, s node.Server, voters census) {
	m, _ := l.peer.gossip.Member(s.ID)
	was, known := l.members[s.ID]
	now := standing{
		name: cmp.Or(m.Name, was.name, s.Addr), listed: cmp.Or(was.listed, time.Now()), met: was.met || m.State == gossip.Alive,
		epoch: m.Epoch, voter: s.Voter, diskFailed: m.DiskFailed && s.ID != l.peer.id,
	}
	now.failed = m.State != gossip.Alive && (now.met || time.Since(now.listed) > meetAllowance)
	if m.State == gossip.Left {
		return // its removal follows
	}
	l.members[s.ID] = now
	say := func(level slog.Level, event, format string) {
		l.log(ctx, level, event, fmt.Sprintf(format, now.name, voters), "peer", now.name)
	}
	switch {
	case now.failed && !was.failed:
		say(slog.LevelWarn, "peer-failed", "%s failed; %s left")
	case was.failed && !now.failed:
		say(slog.LevelInfo, "peer-alive", "%s is back; %s alive")
	case now.diskFailed && !was.diskFailed:
		say(slog.LevelWarn, "peer-disk-failed", "%s cannot write to its disk; %s left")
	case was.diskFailed && !now.diskFailed:
		say(slog.LevelInfo, "peer-disk-ok", "%s writes to its disk again; %s alive")
	case l.joined.IsZero(): // the members that this peer finds are no news
	case now.met && !was.met && now.listed.After(l.joined):
		say(slog.LevelInfo, "peer-joined", "%s joined as a "+now.role()+"; %s alive")
	case was.met && now.epoch > was.epoch:
		say(slog.LevelInfo, "peer-restarted", "%s restarted; %s alive")
	case known && now.voter != was.voter:
		say(slog.LevelInfo, "peer-role", "%s is a "+now.role()+" now; %s alive")
	}
}

func (l *eventLog) checkMajority(ctx context.Context) {
	p := l.peer
	why := p.Decisive()
	since := cmp.Or(p.Status().LeaderlessSince, time.Now())
	lost := errors.Is(why, errNoWriters) || (errors.Is(why, node.ErrNoLeader) && time.Since(since) > p.scale(electionAllowance))
	switch {
	case why == nil && !l.outage.IsZero():
		l.log(ctx, slog.LevelInfo, "majority-restored", "majority restored: new streams are accepted", "after", time.Since(l.outage).Round(time.Second))
		l.outage = time.Time{}
	case lost && l.outage.IsZero() && (p.wasMember || p.joined.Load()):
		l.outage = since
		l.log(ctx, slog.LevelError, "majority-lost", "majority lost: new streams are refused", "do", "srsx doctor names the missing voters; placed streams continue")
	}
}
