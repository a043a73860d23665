package peer

import (
	"context"
	"fmt"
	"log/slog"
	"strings"

	"srsx/cluster/membership/gossip"
	"srsx/lb/jobs"
)

// explainWaiting periodically logs why this peer is not in a cluster.
func (f *founder) explainWaiting(ctx context.Context) error {
	for pause := waitingDelay + f.config.scale(callerWait); jobs.Sleep(ctx, pause); pause = waitingInterval {
		reason, misconfigured := f.waiting()
		level := slog.LevelWarn
		if misconfigured {
			level = slog.LevelError
		}
		if reason != "" {
			f.log.Log(ctx, level, "not in a cluster yet", "reason", reason)
		}
	}
	return nil
}

// waiting explains why this peer is not in a cluster, or returns "". misconfigured means that an
// operator has to act.
func (f *founder) waiting() (reason string, misconfigured bool) {
	if f.inCluster() {
		return "", false
	}
	if m, ok := f.gossip.Namesake(); ok {
		taken := f.nameTaken(m)
		return taken.Error() + "; " + taken.Remedy(), false
	}
	status := f.participant.Status()
	reason = status.Waiting
	misconfigured = status.Misconfigured
	switch {
	case reason != "":
	case f.mayHaveLog():
		reason = "let into a cluster, and waiting for its leader to send the log"
	default:
		reason = "looking for a cluster"
	}
	reasons := []string{reason}
	if apart := f.gossip.Why(); apart != "" {
		reasons = append(reasons, apart)
	}
	return strings.Join(reasons, "; "), misconfigured
}

func (f *founder) nameTaken(holder gossip.Member) *conditionError {
	if holder.Gossip == f.gossip.Addr() {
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
