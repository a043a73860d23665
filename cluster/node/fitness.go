package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/async"
	"srsx/cluster/internal/throttle"
	"srsx/fsm/wire"
)

// Raft keeps a leader for as long as its heartbeats pass. So a leader also watches its own work. If a commit is slow,
// or a voter does not catch up, it compares itself with the other voters in a trial, and gives way to one that does
// clearly better. If all do equally badly, it stays: an election would only add a pause.

// trial is how well a voter could lead. It writes to its disk, and sends the other voters a message of the size of an
// entry, which they answer after a write of their own.
type trial struct {
	reached int           // voters that have answered, with itself
	took    time.Duration // until a majority had written; 0: none has

	losesEntries bool // a voter that answers its heartbeats does not catch up
}

func (t trial) beats(other trial) bool {
	isFaster := other.took >= slowCommit && 2*t.took <= other.took

	return t.reached > other.reached || (t.reached == other.reached && isFaster)
}

// watchFitness also repeats the trials after this peer has given way, until it is fit again.
func (n *Node) watchFitness(ctx context.Context) {
	voters := make(map[string]progress)
	warnings := throttle.New(lagWarningPause)
	pause := async.Backoff{Min: fitnessInterval, Max: maxTrialPause}

	for async.Sleep(ctx, async.UntilNext(fitnessInterval)) {
		n.followVoters(ctx, voters)
		if names := n.lagging(voters, 3*maxLag); names != "" && warnings.Allow(names) {
			n.log.WarnContext(ctx, "a voter cannot catch up with the leader", "event", "peer-lags", "peer", names,
				"next", "check its disk, and that large packets pass between the peers (MTU)")
		}

		wasSlow := n.wasSlow.Swap(false) && n.leaders.isLeader()
		losesEntries := n.lagging(voters, maxLag) != "" || n.transport.isUnfit.Load()
		if !wasSlow && !losesEntries {
			pause.Reset()
			continue
		}

		n.giveWayIfUnfit(ctx, losesEntries)
		async.Sleep(ctx, pause.Next())
	}
}

// progress is what a leader knows of a voter's log.
type progress struct {
	last   uint64    // its last entry
	target uint64    // the leader's last entry at the time since
	since  time.Time // when it last reached its target, or could not be reached at all
}

func (n *Node) followVoters(ctx context.Context, voters map[string]progress) {
	if !n.leaders.isLeader() {
		clear(voters)
		return
	}

	last := n.raft.LastIndex()
	for _, voter := range votersOf(n.raft) {
		p := voters[voter.ID]
		if p.last < last {
			asking, cancel := context.WithTimeout(ctx, n.config.scale(heartbeatTimeout))
			position, _ := n.Position(asking, voter.ID) // one that is silent does not catch up
			cancel()
			p.last = position.Last
		}

		// A voter behind a firewall gets no heartbeats either. That says nothing about the leader.
		if p.last >= p.target || !n.config.Alive(voter.ID) || !n.transport.hears(voter.ID) {
			p.target = last
			p.since = time.Now()
		}
		voters[voter.ID] = p
	}
}

// lagging names the voters that have been behind for longer than a time.
func (n *Node) lagging(voters map[string]progress, limit time.Duration) string {
	var names []string
	for _, voter := range votersOf(n.raft) {
		if p := voters[voter.ID]; p.last < p.target && time.Since(p.since) > limit {
			names = append(names, n.config.name(voter.ID))
		}
	}

	return strings.Join(names, ", ")
}

func (n *Node) giveWayIfUnfit(ctx context.Context, losesEntries bool) {
	term := n.raft.CurrentTerm()
	voters := votersOf(n.raft)
	others := slices.DeleteFunc(slices.Clone(voters), func(s Server) bool { return s.ID == n.self || !n.config.Alive(s.ID) })

	own, write := n.runTrial(ctx)
	own.losesEntries = losesEntries
	isCutOff := own.reached <= len(voters)/2 && len(others) > len(voters)/2
	better := n.findBetter(ctx, own, others)
	n.transport.isUnfit.Store(isCutOff || better != "")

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

	name := n.config.name(better)
	reason := fmt.Sprintf("a commit took it %s, with %d of %d voters, and %s does better",
		own.took.Round(time.Millisecond), own.reached, len(voters), name)
	err := n.transferAsLeader(ctx, better, reason)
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

// findBetter returns a voter that beats this peer, or "". It must do so twice, so that one slow write decides nothing.
// To reach more voters counts only if this peer loses entries: one firewall must not move the lead.
func (n *Node) findBetter(ctx context.Context, own trial, others []Server) string {
	total := len(votersOf(n.raft))
	if own.reached <= total/2 || !(trial{reached: total}).beats(own) {
		return ""
	}

	for _, voter := range others {
		asking, cancel := context.WithTimeout(ctx, 2*n.trialTimeout())
		reply, err := n.rpc.Call(asking, voter.ID, kindTrial, []byte{opTrial})
		cancel()

		d := &wire.Reader{Rest: reply}
		theirs := trial{took: time.Duration(d.Uint()), reached: own.reached}
		if len(d.Rest) > 0 { // 0.5.0 tells only the time of its last writes
			theirs.reached = int(d.Uint())
		}
		if !own.losesEntries {
			theirs.reached = min(theirs.reached, own.reached)
		}
		if err != nil || d.End() != nil || !theirs.beats(own) {
			continue
		}

		again, _ := n.runTrial(ctx)
		if theirs.beats(again) {
			return voter.ID
		}
	}

	return ""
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
	for _, err := range async.FanOut(voters, func(voter Server) (_ string, err error) {
		if voter.ID != n.self {
			_, err = n.rpc.Call(ctx, voter.ID, kindTrial, make([]byte, defaultEntrySize))
		}
		return voter.ID, err
	}) {
		if err != nil && !errors.Is(err, ErrUnknownKind) { // a release before 0.5.0 has got the message too
			continue
		}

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
	write := func() error { return n.config.Stable.SetUint64([]byte("SrsxTrial"), uint64(began.UnixNano())) }
	if n.unavailable() != nil || n.WriteError() != nil {
		return maxTrialWrite
	}

	err := n.futures.Do(ctx, write)
	if err != nil {
		return maxTrialWrite
	}

	return time.Since(began)
}

// opTrial, as the whole request, asks for a trial. Any other asks for one write, as the empty one of 0.5.0 does.
const opTrial = 1

func (n *Node) handleTrial(ctx context.Context, _ string, request []byte) ([]byte, error) {
	if !slices.Equal(request, []byte{opTrial}) {
		return wire.AppendUints(nil, uint64(n.timeWrite(ctx))), nil
	}

	t, _ := n.runTrial(ctx)

	return wire.AppendUints(nil, uint64(t.took), uint64(t.reached)), nil
}
