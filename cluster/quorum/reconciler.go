package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

const (
	reconcileInterval = time.Second
	stepTimeout       = 5 * time.Second // for Raft to accept a step
	noteInterval      = 10 * time.Second
)

// Raft is what a Keeper needs of Raft; [*raft.Raft] is one.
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
	Self     raft.ServerID
	Raft     Raft
	Settings Settings

	Cluster  func() string // UUID
	Commands func() uint16 // version in use
	Peers    func() []Peer
	// Contacts polls the other servers for their progress and returns the timely replies.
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
	cfg Config

	mu      sync.Mutex // held from a look to the end of the step that follows
	tracker *Tracker
	noted   map[string]time.Time // when a note was last logged
}

// NewReconciler returns a reconciler for one term of leadership.
func NewReconciler(cfg Config) *Reconciler {
	return &Reconciler{cfg: cfg, tracker: NewTracker(), noted: make(map[string]time.Time)}
}

// Serve looks at every change and every second, until ctx ends: with the
// leadership of this peer.
func (k *Reconciler) Serve(ctx context.Context) error {
	ticks := time.NewTicker(reconcileInterval)
	defer ticks.Stop()
	for {
		if err := k.fit(ctx); err != nil && ctx.Err() == nil {
			k.cfg.Log.WarnContext(ctx, "membership is not up to date", "err", err)
		}
		select {
		case <-ticks.C:
		case <-k.cfg.Changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// MayLeave applies [MayLeave] to the current situation.
func (k *Reconciler) MayLeave(ctx context.Context, id raft.ServerID) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, err := k.observe(ctx)
	if err != nil {
		return err
	}
	return MayLeave(s, id)
}

// Remove removes a server, if present, and waits for the commit. It fails if [MayLeave] does.
// Otherwise it first calls declare, which must mark the peer as departed in gossip so that it is
// not added again.
func (k *Reconciler) Remove(ctx context.Context, id raft.ServerID, declare func(context.Context)) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, err := k.observe(ctx)
	if err != nil {
		return err
	}
	if err := MayLeave(s, id); err != nil {
		return err
	}
	declare(ctx)
	if !slices.ContainsFunc(s.Config.Servers, func(s raft.Server) bool { return s.ID == id }) {
		return nil
	}
	step := *newPlanner(s, k.cfg.Settings).step(Remove, id, "requested by an operator")
	return k.apply(ctx, step)
}

// fit takes one step after the other until the configuration fits.
func (k *Reconciler) fit(ctx context.Context) error {
	for ctx.Err() == nil {
		more, err := k.fitOnce(ctx)
		if err != nil || !more {
			return err
		}
	}
	return nil
}

func (k *Reconciler) fitOnce(ctx context.Context) (more bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	s, err := k.observe(ctx)
	if err != nil {
		return false, err
	}
	step, notes := Next(s, k.cfg.Settings)
	k.tell(ctx, notes)
	if step == nil {
		return false, nil
	}
	return true, k.apply(ctx, *step)
}

// observe polls all servers and returns the current situation.
func (k *Reconciler) observe(ctx context.Context) (Situation, error) {
	var future raft.ConfigurationFuture
	err := k.cfg.Await(ctx, func() raft.Future {
		future = k.cfg.Raft.GetConfiguration()
		return future
	})
	if err != nil {
		return Situation{}, fmt.Errorf("read configuration: %w", err)
	}
	c := future.Configuration()
	peers := k.cfg.Peers()
	contacts := k.cfg.Contacts(ctx, c)
	standings := k.tracker.Observe(Observation{
		Now:      time.Now(),
		Quorum:   k.cfg.Await(ctx, k.cfg.Raft.VerifyLeader) == nil,
		Config:   c,
		Peers:    peers,
		Contacts: contacts,
		Term:     k.cfg.Raft.CurrentTerm(),
		Last:     k.cfg.Raft.LastIndex(),
	})
	return Situation{
		Self:     k.cfg.Self,
		Cluster:  k.cfg.Cluster(),
		Commands: k.cfg.Commands(),
		Config:   c,
		Peers:    peers,
		Health:   standings,
	}, nil
}

func (k *Reconciler) tell(ctx context.Context, notes []Note) {
	now := time.Now()
	maps.DeleteFunc(k.noted, func(_ string, at time.Time) bool { return now.Sub(at) >= noteInterval })
	for _, n := range notes {
		if _, told := k.noted[n.Text]; !told {
			k.noted[n.Text] = now
			k.cfg.Log.WarnContext(ctx, "peer is left as it is", "id", n.ID, "reason", n.Text)
		}
	}
}

// apply carries out a step and returns when it is committed.
func (k *Reconciler) apply(ctx context.Context, s Step) error {
	const anyIndex = 0
	r := k.cfg.Raft
	asks := map[Action]func() raft.Future{
		Add:     func() raft.Future { return r.AddNonvoter(s.ID, s.Address, anyIndex, stepTimeout) },
		Move:    func() raft.Future { return r.AddNonvoter(s.ID, s.Address, anyIndex, stepTimeout) }, // of a voter it changes the address alone
		Promote: func() raft.Future { return r.AddVoter(s.ID, s.Address, anyIndex, stepTimeout) },
		Demote:  func() raft.Future { return r.DemoteVoter(s.ID, anyIndex, stepTimeout) },
		Remove:  func() raft.Future { return r.RemoveServer(s.ID, anyIndex, stepTimeout) },
	}
	ask, known := asks[s.Do]
	if !known {
		return errors.New("unknown step " + string(s.Do))
	}
	if err := k.cfg.Await(ctx, ask); err != nil {
		return fmt.Errorf("%s %s: %w", s.Do, s.ID, err)
	}
	k.cfg.Log.InfoContext(ctx, "membership changed", "action", s.Do, "peer", s.Name, "id", s.ID, "reason", s.Reason)
	return nil
}
