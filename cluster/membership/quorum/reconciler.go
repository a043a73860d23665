package quorum

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/internal/throttle"
	"srsx/lb/jobs"
)

// Raft is the part of [*raft.Raft] that a Reconciler uses.
type Raft interface {
	GetConfiguration() raft.ConfigurationFuture
	VerifyLeader() raft.Future
	CurrentTerm() uint64
	LastIndex() uint64
	AddVoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	AddNonvoter(id raft.ServerID, address raft.ServerAddress, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	DemoteVoter(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
	RemoveServer(id raft.ServerID, prevIndex uint64, timeout time.Duration) raft.IndexFuture
}

// Config configures a [Reconciler].
type Config struct {
	Self raft.ServerID
	Raft Raft

	Cluster func() string // UUID
	Peers   func() []Peer
	// Contacts polls the other servers in c for their progress and returns the timely replies.
	Contacts func(ctx context.Context, c raft.Configuration) map[raft.ServerID]Contact
	// Await runs a Raft call and waits for it or for ctx. Raft hangs while its disk does.
	Await func(ctx context.Context, ask func() raft.Future) error
	// Changed signals that Peers has changed.
	Changed <-chan struct{}

	Log *slog.Logger
}

// Reconciler keeps the Raft configuration in line with gossip while this peer leads. It serializes
// all changes, including an operator's, because Raft does not expose the configuration index that a
// compare-and-swap would need.
type Reconciler struct {
	cfg     Config
	noteLog *throttle.Throttle

	mu      sync.Mutex // held from an observation to the end of the resulting step
	tracker Tracker
}

// NewReconciler returns a reconciler for one term of leadership.
func NewReconciler(cfg Config) *Reconciler {
	return &Reconciler{cfg: cfg, noteLog: throttle.New(noteInterval)}
}

// Run reconciles on every change and every second. ctx must end with this peer's leadership.
func (r *Reconciler) Run(ctx context.Context) {
	ticks := time.NewTicker(reconcileInterval)
	defer ticks.Stop()

	record := jobs.Track(ctx, "raft.voters")
	for ctx.Err() == nil {
		var changed bool
		err := record(func() (err error) {
			changed, err = r.reconcile(ctx)
			return err
		})

		switch {
		case err != nil && ctx.Err() == nil:
			r.cfg.Log.WarnContext(ctx, "membership is not up to date", "err", err)
		case changed:
			continue
		}
		select {
		case <-ticks.C:
		case <-r.cfg.Changed:
		case <-ctx.Done():
		}
	}
}

// MayLeave applies [MayLeave] to the current situation.
func (r *Reconciler) MayLeave(ctx context.Context, id raft.ServerID) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, err := r.observe(ctx)
	if err != nil {
		return err
	}
	return MayLeave(s, id)
}

// Remove removes a server, if present, and waits for the commit. It fails if [MayLeave] does.
// Otherwise it first calls declare, which must mark the peer as departed in gossip so that it is
// not added again.
func (r *Reconciler) Remove(ctx context.Context, id raft.ServerID, declare func(context.Context)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, err := r.situation(ctx, r.tracker.health)
	if err == nil && s.isVoter(id) { // a replica may always go
		s, err = r.observe(ctx)
	}
	if err != nil {
		return err
	}
	if err := MayLeave(s, id); err != nil {
		return err
	}
	declare(ctx)
	if !s.isServer(id) {
		return nil
	}
	step := *newPlanner(s).step(Remove, id, "requested by an operator")
	return r.apply(ctx, step)
}

// reconcile takes at most one step, or a series of steps that add and remove replicas.
func (r *Reconciler) reconcile(ctx context.Context) (changed bool, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, err := r.observe(ctx)
	if err != nil {
		return false, err
	}
	step, notes := Next(s)
	for _, n := range notes {
		if r.noteLog.Allow(n.Text) {
			r.cfg.Log.WarnContext(ctx, "peer is left as it is", "peer", newPlanner(s).name(n.ID), "reason", n.Text,
				"next", "srsx members shows its state; srsx force-leave removes a peer that is lost for good")
		}
	}
	if step == nil {
		return false, nil
	}
	err = r.apply(ctx, *step)
	if err != nil || !s.changesReplica(step) {
		return true, err
	}
	return true, r.changeMore(ctx, s.Health)
}

// changeMore adds and removes further replicas for one interval. They do not vote, so their steps need
// no new poll, which would cost two round trips each, or a timeout while a server is silent.
func (r *Reconciler) changeMore(ctx context.Context, health map[raft.ServerID]Health) error {
	for began := time.Now(); time.Since(began) < reconcileInterval; {
		s, err := r.situation(ctx, health)
		if err != nil {
			return err
		}
		step, _ := Next(s)
		if step == nil || !s.changesReplica(step) {
			break
		}
		err = r.apply(ctx, *step)
		if err != nil {
			return err
		}
	}
	return nil
}

// observe polls the servers that matter and returns the current situation.
func (r *Reconciler) observe(ctx context.Context) (Situation, error) {
	s, err := r.situation(ctx, r.tracker.health)
	if err != nil {
		return Situation{}, err
	}
	contacts := r.cfg.Contacts(ctx, worthPolling(s))
	s.Health = r.tracker.Observe(Observation{
		Now:      time.Now(),
		Quorum:   r.cfg.Await(ctx, r.cfg.Raft.VerifyLeader) == nil,
		Config:   s.Config,
		Peers:    s.Peers,
		Contacts: contacts,
		Term:     r.cfg.Raft.CurrentTerm(),
		Last:     r.cfg.Raft.LastIndex(),
	})
	return s, nil
}

// situation combines the current configuration and gossip with an earlier measurement of health.
func (r *Reconciler) situation(ctx context.Context, health map[raft.ServerID]Health) (Situation, error) {
	var future raft.ConfigurationFuture
	err := r.cfg.Await(ctx, func() raft.Future {
		future = r.cfg.Raft.GetConfiguration()
		return future
	})
	if err != nil {
		return Situation{}, fmt.Errorf("read configuration: %w", err)
	}
	return Situation{
		Self:    r.cfg.Self,
		Cluster: r.cfg.Cluster(),
		Config:  future.Configuration(),
		Peers:   r.cfg.Peers(),
		Health:  health,
	}, nil
}

// apply makes a change and waits for its commit.
func (r *Reconciler) apply(ctx context.Context, s Step) error {
	const anyIndex = 0
	err := r.cfg.Await(ctx, func() raft.Future {
		switch s.Do {
		case Promote:
			return r.cfg.Raft.AddVoter(s.ID, s.Address, anyIndex, stepTimeout)
		case Demote:
			return r.cfg.Raft.DemoteVoter(s.ID, anyIndex, stepTimeout)
		case Remove:
			return r.cfg.Raft.RemoveServer(s.ID, anyIndex, stepTimeout)
		default: // Add or Move; for an existing voter this changes only the address
			return r.cfg.Raft.AddNonvoter(s.ID, s.Address, anyIndex, stepTimeout)
		}
	})
	if err != nil {
		return fmt.Errorf("%s %s: %w", s.Do, cmp.Or(s.Name, string(s.ID)), err)
	}
	level := slog.LevelInfo
	if s.Do == Add || s.Do == Promote || s.Reason == reasonLeft {
		level = slog.LevelDebug // every peer logs the result, and the reason adds nothing
	}
	r.cfg.Log.Log(ctx, level, "membership changed", "action", s.Do, "peer", cmp.Or(s.Name, string(s.ID)), "reason", s.Reason)
	return nil
}
