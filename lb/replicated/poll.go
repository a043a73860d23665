package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/lb/liveness"
)

// pollTimeout leaves time for a probe, which takes up to two seconds.
const pollTimeout = 3 * time.Second

// probeRequest asks a voter to confirm that an incarnation is alive, or dead. The field names are
// part of the wire format.
type probeRequest struct {
	Origin      lb.OriginID
	Incarnation lb.Incarnation
	Alive       bool   // the claim to confirm
	Index       uint64 // log index that the voter must have applied
	// SilentPort, if set, is the claim instead: that port answers nothing. An older release probes as usual.
	SilentPort *lb.Protocol `json:",omitempty"`
}

var errSeenDead = errors.New("a majority of the voters does not reach it")

// poll implements liveness.Config.Poll. A peer with a broken network sees healthy origins as dead,
// so a majority of the voters must confirm each transition. Concurrent polls of the same origin are
// coalesced.
func (l *leader) poll(_ context.Context, o lb.Origin) error {
	down := o.State == lb.Down
	q := probeRequest{Origin: o.ID, Incarnation: o.Incarnation, Alive: down}
	_, err, _ := l.polls.Do(fmt.Sprint(q), func() (any, error) { //nolint:contextcheck // shared with other callers
		q.Index = l.index()
		return nil, l.askVoters(q)
	})
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", liveness.ErrInconclusive, err)
	case down:
		return nil
	default:
		return errSeenDead
	}
}

func (l *leader) askVoters(q probeRequest) error {
	ctx, cancel := context.WithTimeout(l.ctx, pollTimeout)
	defer cancel()
	request, err := json.Marshal(q)
	if err != nil {
		return err
	}
	return l.node.Majority(ctx, request)
}

// HandlePoll probes an origin for the leader and reports whether it confirms the claim.
func (b *Balancer) HandlePoll(ctx context.Context, _ string, request []byte) bool {
	node, err := b.runningNode()
	if err != nil {
		return false
	}
	var q probeRequest
	if json.Unmarshal(request, &q) != nil || node.Await(ctx, q.Index) != nil {
		return false
	}
	o, known := b.snapshot.Load().Origin(q.Origin)
	if !known || o.Incarnation != q.Incarnation {
		return false
	}
	if q.SilentPort != nil {
		return b.isSilent(ctx, o, *q.SilentPort)
	}
	err = liveness.Prober(b.probe).Check(ctx, o)
	if q.Alive || ctx.Err() != nil { // a canceled probe does not show that it is dead
		return err == nil
	}
	return err != nil && !errors.Is(err, lb.ErrNothingToProbe)
}
