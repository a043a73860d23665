package peer

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strings"
	"time"

	"srsx/cluster/internal/async"
	"srsx/cluster/membership/gossip"
)

const (
	waitingDelay    = time.Second // most peers have joined by then
	waitingInterval = 10 * time.Second
)

// explainWaiting periodically logs why this peer is not in a cluster.
func (p *Peer) explainWaiting(ctx context.Context) error {
	for pause := waitingDelay + p.scale(callerWait); async.Sleep(ctx, pause); pause = waitingInterval {
		reason, misconfigured := p.waiting()
		level := slog.LevelWarn
		if misconfigured {
			level = slog.LevelError
		}
		if reason != "" {
			p.log.Log(ctx, level, "not in a cluster yet", "reason", reason)
		}
	}
	return nil
}

// waiting explains why this peer is not in a cluster, or returns "". misconfigured means that an
// operator has to act.
func (p *Peer) waiting() (reason string, misconfigured bool) {
	if p.inCluster() {
		return "", false
	}
	if m, ok := p.gossip.Namesake(); ok {
		taken := p.nameTaken(m)
		return taken.Error() + "; " + taken.Remedy(), false
	}
	status := p.founding.Status()
	reason = status.Waiting
	misconfigured = status.Misconfigured
	switch {
	case reason != "":
	case p.mayHaveLog():
		reason = "let into a cluster, and waiting for its leader to send the log"
	default:
		reason = "looking for a cluster"
	}
	reasons := []string{reason}
	if old := p.outdated(); old != "" {
		reasons = append(reasons, old)
		misconfigured = true
	}
	if apart := p.gossip.Why(); apart != "" {
		reasons = append(reasons, apart)
	}
	return strings.Join(reasons, "; "), misconfigured
}

// outdated returns a message if the cluster uses commands too new for this release.
func (p *Peer) outdated() string {
	inUse := uint16(math.MaxUint16)
	for _, m := range p.gossip.Members() {
		if m.ID != p.id && m.Cluster != "" && m.State != gossip.Left {
			inUse = min(inUse, m.Commands)
		}
	}
	if inUse == math.MaxUint16 || inUse <= p.config.maxVersion {
		return ""
	}
	return fmt.Sprintf("this release reads commands up to version %d, and the cluster uses %d: it needs a newer release", p.config.maxVersion, inUse)
}
