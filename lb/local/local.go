// Package local is the balancer of a single peer: the replicated balancer on a log
// that applies each command immediately, in memory.
package local

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/liveness"
	"srsx/lb/replicated"
	"srsx/lb/shared"
)

// Config of a [Balancer]. Zero values mean the defaults.
type Config struct {
	Peer   string // name of this peer, as the holder of placements
	Policy fsm.Policy
	Limits lb.Limits
	TTL    time.Duration   // silence after which an origin is probed; default 30 s
	Probe  liveness.Prober // default: liveness.NoProbe
	Log    *slog.Logger    // default: none
	Store  *shared.Store   // default: one without a disk
	Group  *group.Group    // default: one of its own
	// Previous is the state that the previous process saved, or nil. Its holds are
	// released; inherited sessions take them again.
	Previous *fsm.State
}

// Balancer implements lb.Balancer in memory.
type Balancer struct {
	*replicated.Balancer
	log *memoryLog
}

// New returns a running balancer. Close stops it.
func New(config Config) *Balancer { return Start(context.Background(), config) }

// Start is [New] with a context whose registry lists the jobs. Only Close stops them.
func Start(ctx context.Context, config Config) *Balancer {
	self := fsm.Holder{Peer: config.Peer, Epoch: 1}
	b := replicated.New(replicated.Config{
		Holder: self, Policy: config.Policy, Limits: config.Limits, TTL: config.TTL, Probe: config.Probe, Log: config.Log,
		Store: config.Store, Group: config.Group,
	})
	log := &memoryLog{balancer: b, started: time.Now(), state: cmp.Or(config.Previous, fsm.NewState())}
	for _, stream := range log.state.HeldBy(self) {
		p, _ := log.state.Placement(stream)
		log.state.Apply(log.state.Index()+1, log.Now(),
			fsm.Unpublish{Stream: stream, Generation: p.Generation},
			fsm.Release{Stream: stream, Generation: p.Generation, Holder: self})
	}

	// The log starts with the items of the disk, and with those that the previous process could not save.
	b.Store().Restored(log.state)
	log.state.SetTables(b.Store().Tables())

	b.StartStandalone(ctx, log)
	return &Balancer{b, log}
}

// HandOver writes the state for the next process, which reads the items from the disk. Call it when the
// balancer and its store are closed.
func (b *Balancer) HandOver(w io.Writer) error {
	b.log.View(func(s *fsm.State) { s.SetTables(b.Store().ForSuccessor()) })

	return b.SaveState(w)
}

// SaveState writes the state as a backup.
func (b *Balancer) SaveState(w io.Writer) error {
	var snapshot *fsm.Snapshot
	b.log.View(func(s *fsm.State) { snapshot = s.Snapshot() })
	_, err := snapshot.WriteTo(w)
	return err
}

// Restore replaces the state by a backup, as [fsm.State.MergeLive] describes.
func (b *Balancer) Restore(backup *fsm.State) error {
	l := b.log
	l.mu.Lock()
	backup.MergeLive(l.state)
	backup.Apply(max(backup.Index(), l.state.Index())+1, l.state.Now())
	l.state = backup
	b.Restored(backup)
	l.mu.Unlock()
	return b.Store().Commit()
}

// memoryLog implements replicated.Node for one peer. It stores no entries.
type memoryLog struct {
	balancer *replicated.Balancer
	started  time.Time

	mu    sync.Mutex
	state *fsm.State
	clock fsm.LogClock
}

func (l *memoryLog) Propose(_ context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	now := l.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	results := l.state.Apply(l.state.Index()+1, now, commands...)
	l.balancer.Applied(l.state, now, results)
	return results, nil
}

func (l *memoryLog) Now() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.clock.Now(l.state.Now(), time.Now(), time.Since(l.started))
}

func (l *memoryLog) View(read func(*fsm.State)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	read(l.state)
}

func (*memoryLog) Await(context.Context, uint64) error { return nil }
func (*memoryLog) Decisive() error                     { return nil }
