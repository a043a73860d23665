package replicated

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

var errLogLost = errors.New("this peer has lost its cluster")

// ownOrigins is what a peer knows while it works alone. It is the [Node] of a standalone balancer without streams,
// which takes heartbeats and probes origins as at a single peer. All of it is dropped when the log is back.
type ownOrigins struct {
	judge   *Balancer
	replica *replica            // of the shared log; its subscribers get the verdicts
	logged  map[lb.OriginID]int // the streams of each origin when the log was lost
	members atomic.Pointer[[]group.Member]
	ended   map[lb.Stream]bool // logged streams whose encoder has left this peer; guarded by replica.mu

	mu    sync.Mutex // guards state
	state *fsm.State
}

// startOwnOrigins copies the origins of the log, and has all of them probed.
func (b *Balancer) startOwnOrigins(ctx context.Context, running *sync.WaitGroup) *ownOrigins {
	judge := New(Config{
		Holder: b.self, Policy: *b.policy.Load(), Limits: *b.limits.Load(), TTL: b.config.TTL, Probe: b.config.Probe, Log: b.config.Log,
	})
	judge.originLog.logged = make(map[lb.OriginID]lb.Origin)

	own := &ownOrigins{judge: judge, replica: b.replica, logged: make(map[lb.OriginID]int), ended: make(map[lb.Stream]bool), state: fsm.NewState()}
	own.members.Store(new(b.group.Members()))

	origins := b.registry.Origins()
	slices.SortStableFunc(origins, func(a, b lb.OriginStatus) int { return a.UpSince.Compare(b.UpSince) }) // a state's time never goes back
	for _, o := range origins {
		own.state.Apply(1, o.UpSince, copyCommands(o.Origin)...)
		own.logged[o.ID] = o.Streams
		judge.originLog.logged[o.ID] = o.Origin
		judge.originLog.reasons.Store(o.ID, o.WhyDown)
		judge.Suspect(o.ID, errLogLost)
	}

	judge.StartStandalone(jobs.WithRegistry(ctx, new(jobs.Registry)), own) // its jobs have the names of the shared ones
	running.Go(func() {
		judge.log.wait(ctx, nil)
		_ = judge.Close()
	})

	return own
}

// copyCommands recreates an origin in another state. A drain loses its deadline, which is the leader's to enforce.
func copyCommands(o lb.Origin) []fsm.Command {
	commands := []fsm.Command{fsm.PutOrigin{Origin: o}, fsm.SetUp{ID: o.ID, Incarnation: o.Incarnation, Up: o.State != lb.Down}}
	if o.WeightPinned {
		commands = append(commands, fsm.Weigh{ID: o.ID, Weight: o.Weight})
	}

	if !o.DrainUntil.IsZero() {
		commands = append(commands, fsm.Drain{ID: o.ID})
	}

	return commands
}

// origin returns an origin as this peer judges it. One that it has forgotten is down.
func (own *ownOrigins) origin(id lb.OriginID) lb.Origin {
	o, known := own.judge.snapshot.Load().Origin(id)
	if !known {
		return lb.Origin{ID: id, State: lb.Down}
	}

	return o
}

func (own *ownOrigins) Propose(_ context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	own.mu.Lock()
	defer own.mu.Unlock()

	now := time.Now()
	results := own.state.Apply(own.state.Index()+1, now, commands...)
	own.judge.Applied(own.state, now, results)

	own.replica.mu.Lock()
	defer own.replica.mu.Unlock()

	for i := range results {
		for _, change := range results[i].Changes {
			if change.Kind == fsm.OriginCameUp || change.Kind == fsm.OriginWentDown {
				own.replica.journal.add(change, now)
			}
		}
	}
	own.replica.wakeLocked()

	return results, nil
}

func (own *ownOrigins) View(read func(*fsm.State)) {
	own.mu.Lock()
	defer own.mu.Unlock()

	read(own.state)
}

func (*ownOrigins) Now() time.Time                      { return time.Now() }
func (*ownOrigins) Await(context.Context, uint64) error { return nil }
func (*ownOrigins) Decisive() error                     { return nil }
