package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/cluster/internal/throttle"
	"srsx/fsm/wire"
	"srsx/lb/jobs"
)

// Raft keeps a leader for as long as its heartbeats pass. So a leader also watches its own work. If a commit is slow,
// or a voter does not catch up, it compares itself with the other voters in a trial, and gives way to one that does
// clearly better. If all do equally badly, it stays: an election would only add a pause.

// trial is how well a voter could lead. It writes to its disk, and sends the other voters a message of the size of an
// entry, which they answer after a write of their own.
type trial struct {
	reached int           // voters that have answered, with itself
	took    time.Duration // until a majority had written; 0: none has
}

// watchFitness also repeats the trials after this peer has given way, until it is fit again.
func (n *Node) watchFitness(ctx context.Context) {
	warnings := throttle.New(lagWarningPause)
	pause := jobs.Backoff{Min: fitnessInterval, Max: maxTrialPause}

	for jobs.Sleep(ctx, async.UntilNext(fitnessInterval)) {
		lacksAnswer := n.leaders.isLeader() && !n.callVoters(ctx)
		if names := n.lagging(maxLag / 2); names != "" && warnings.Allow(names) {
			n.log.WarnContext(ctx, "a voter cannot catch up with the leader", "event", "peer-lags", "peer", names,
				"next", "check its disk, and that large packets pass between the peers (firewall, MTU)")
		}

		wasSlow := n.wasSlow.Swap(false) && n.leaders.isLeader()
		if !wasSlow && !lacksAnswer && !n.transport.isUnfit.Load() && n.lagging(maxLag) == "" {
			pause.Reset()
			continue
		}

		n.giveWayIfUnfit(ctx)
		jobs.Sleep(ctx, pause.Next())
	}
}

// callVoters reports whether all voters that run answer calls. One lost packet may block the connection by which
// their requests come, and the log then stands still. A new connection passes small calls, so only a trial ends the doubt.
func (n *Node) callVoters(ctx context.Context) (allAnswer bool) {
	ctx, cancel := context.WithTimeout(ctx, maxTrialWrite)
	defer cancel()

	running := slices.DeleteFunc(votersOf(n.raft), func(s Server) bool { return !n.config.Alive(s.ID) })
	call := func(voter Server) (string, error) {
		_, err := n.Position(ctx, voter.ID)
		return voter.ID, err
	}

	allAnswer = true
	for id, err := range async.FanOut(running, call) {
		if err != nil {
			n.unanswered.LoadOrStore(id, time.Now())
		}

		_, isInDoubt := n.unanswered.Load(id)
		allAnswer = allAnswer && !isInDoubt
	}

	return allAnswer
}

// lagging names the voters that have not caught up or answered for longer than a time. Only the time counts in which they run
// and this peer leads, so it needs regular calls.
func (n *Node) lagging(limit time.Duration) string {
	age := func(stored any) time.Duration {
		at, isSet := stored.(time.Time)
		if !isSet {
			return 0
		}

		return time.Since(at)
	}

	var names []string
	for _, voter := range votersOf(n.raft) {
		if voter.ID == n.self || !n.leaders.isLeader() || !n.config.Alive(voter.ID) {
			n.transport.caughtUp.Delete(voter.ID)
			n.unanswered.Delete(voter.ID)
			continue
		}

		caughtUp, _ := n.transport.caughtUp.LoadOrStore(voter.ID, time.Now())
		unanswered, isInDoubt := n.unanswered.Load(voter.ID)
		if isInDoubt && age(caughtUp) > maxTrialWrite { // Raft sees the end of this outage, which the trials may miss
			n.unanswered.CompareAndSwap(voter.ID, unanswered, time.Now())
			unanswered = nil
		}

		if max(age(caughtUp), age(unanswered)) > limit {
			names = append(names, n.config.name(voter.ID))
		}
	}

	return strings.Join(names, ", ")
}

// losesEntries reports whether a voter lags for longer than a time. A peer that has given way must assume so.
func (n *Node) losesEntries(limit time.Duration) bool {
	return n.lagging(limit) != "" || (n.transport.isUnfit.Load() && !n.leaders.isLeader())
}

func (n *Node) giveWayIfUnfit(ctx context.Context) {
	term := n.raft.CurrentTerm()
	voters := votersOf(n.raft)
	others := slices.DeleteFunc(slices.Clone(voters), func(s Server) bool { return s.ID == n.self || !n.config.Alive(s.ID) })

	own, write := n.runTrial(ctx)
	hasMajority := own.reached > len(voters)/2
	isCutOff := !hasMajority && len(others) > len(voters)/2 && n.losesEntries(maxTrialWrite)

	better := -1
	if hasMajority && (own.reached <= len(others) || own.took >= slowCommit) {
		better = slices.IndexFunc(others, func(s Server) bool { return n.isBeatenBy(ctx, s.ID) })
	}
	n.transport.isUnfit.Store(isCutOff || better >= 0)

	if !n.transport.isUnfit.Load() || !n.transport.replicatesTo(raft.ServerID(n.self), term) || ctx.Err() != nil {
		return
	}

	if isCutOff { // a transfer would first send the entries that do not pass
		const reason = "its entries reached no majority, although its heartbeats did"
		n.succession.note(term, reason)
		n.transport.abandonedTerm.Store(term)
		n.warnUnfit(ctx, reason)

		return
	}

	name := n.config.name(others[better].ID)
	reason := fmt.Sprintf("a commit took it %s, with %d of %d voters, and %s does better",
		own.took.Round(time.Millisecond), own.reached, len(voters), name)
	err := n.transferAsLeader(ctx, others[better].ID, reason)
	if err != nil {
		return
	}

	if write < slowCommit {
		n.warnUnfit(ctx, reason)
		return
	}

	n.log.WarnContext(ctx, "disk is slow: another voter leads now", "event", "disk-slow", "write", write, "leader", name)
}

func (n *Node) warnUnfit(ctx context.Context, reason string) {
	n.log.WarnContext(ctx, "this peer cannot lead, and gives way", "event", "leader-unfit", "reason", reason,
		"next", "check its load, and that large packets pass between it and the other peers (MTU)")
}

// isBeatenBy compares this peer with a voter. To reach more voters counts only if this peer loses entries: a short
// outage must not move the lead. Load comes in bursts, so both run their trials at the same time, and the voter's
// slowest of several must be twice as fast as this peer's fastest.
func (n *Node) isBeatenBy(ctx context.Context, id string) bool {
	var ownTimes, theirTimes []time.Duration
	hasReachedLess := false

	for range trialRounds {
		answer := make(chan trial, 1)
		go func() { answer <- n.askForTrial(ctx, id) }()
		own, _ := n.runTrial(ctx)
		theirs := <-answer

		if theirs.reached > own.reached && n.losesEntries(maxLag) {
			if hasReachedLess { // once is not enough, because the outage may have ended during that trial
				return true
			}

			hasReachedLess = true
			continue
		}

		ownTimes = append(ownTimes, own.took)
		theirTimes = append(theirTimes, theirs.took)
		isSlower := slices.Min(ownTimes) >= max(slowCommit, 2*slices.Max(theirTimes))
		reachesMore := theirs.reached < own.reached
		if !isSlower || reachesMore {
			return false
		}
	}

	return true
}

// askForTrial returns the zero value if the voter does not answer.
func (n *Node) askForTrial(ctx context.Context, id string) trial {
	ctx, cancel := context.WithTimeout(ctx, 2*n.trialTimeout())
	defer cancel()

	reply, _ := n.rpc.Call(ctx, id, kindTrial, []byte{opTrial})
	d := &wire.Reader{Rest: reply}

	return trial{took: time.Duration(d.Uint()), reached: int(d.Uint())}
}

func (n *Node) trialTimeout() time.Duration {
	return maxTrialWrite + n.config.scale(2*heartbeatTimeout)
}

// runTrial also returns the part of the time that this peer's own disk took.
func (n *Node) runTrial(ctx context.Context) (t trial, write time.Duration) {
	write = n.timeWrite(ctx)
	began := time.Now()

	ctx, cancel := context.WithTimeout(ctx, n.trialTimeout())
	defer cancel()

	voters := votersOf(n.raft)
	for id, err := range async.FanOut(voters, func(voter Server) (_ string, err error) {
		if voter.ID != n.self {
			_, err = n.rpc.Call(ctx, voter.ID, kindTrial, make([]byte, defaultEntrySize))
		}
		return voter.ID, err
	}) {
		if err != nil {
			continue
		}

		n.unanswered.Delete(id)
		t.reached++
		if t.reached == len(voters)/2+1 {
			t.took = write + time.Since(began)
		}
	}

	return t, write
}

// timeWrite returns how long one write takes, at most maxTrialWrite. A disk that refuses it counts as that slow.
func (n *Node) timeWrite(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, maxTrialWrite)
	defer cancel()

	began := time.Now()
	write := func() (any, error) {
		return nil, n.config.Stable.SetUint64([]byte("SrsxTrial"), uint64(began.UnixNano()))
	}
	if n.unavailable() != nil || n.WriteError() != nil {
		return maxTrialWrite
	}

	err := n.futures.Do(ctx, func() error { return (<-n.trialWrites.DoChan("", write)).Err })
	if err != nil {
		return maxTrialWrite
	}

	return time.Since(began)
}

// opTrial, as the whole request, asks for a trial. Any other asks for one write.
const opTrial = 1

func (n *Node) handleTrial(ctx context.Context, _ string, request []byte) ([]byte, error) {
	if !slices.Equal(request, []byte{opTrial}) {
		return wire.AppendUints(nil, uint64(n.timeWrite(ctx))), nil
	}

	t, _ := n.runTrial(ctx)

	return wire.AppendUints(nil, uint64(t.took), uint64(t.reached)), nil
}
