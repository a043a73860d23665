package control

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy/channel/assign"
)

const maxWrites = 256 // in one entry of the log

// leader assigns the channels while this peer leads.
type leader struct {
	config  *Config
	catalog *catalog
	heard   chan struct{} // signals a report or a snapshot that needs a plan

	mu      sync.Mutex      // guards planner
	planner *assign.Planner // nil unless this peer leads
}

func newLeader(config *Config, c *catalog) *leader {
	return &leader{config: config, catalog: c, heard: c.watch()}
}

func (l *leader) hear(r assign.Report) leaderAnswer {
	l.mu.Lock()
	defer l.mu.Unlock()
	planner := l.plannerLocked()
	if r.Offers != nil || l.catalog.now().isEmpty() {
		jobs.Signal(l.heard)
	}
	return leaderAnswer{Heard: planner.Hear(r, time.Now()), Loops: planner.Loops()}
}

func (l *leader) plannerLocked() *assign.Planner {
	if l.planner == nil {
		l.planner = assign.NewPlanner(l.config.Timing, time.Now())
	}
	return l.planner
}

// job runs at every peer, because a leader that has lost the log must also forget its reports.
func (l *leader) job() jobs.Job {
	return jobs.Job{Name: "channels.assign", Next: l.catalog.every(planInterval), Wake: l.heard, Do: jobs.Func(l.assign)}
}

func (l *leader) assign(ctx context.Context) {
	changes, s := l.plan()

	takesFromSilentPeer := slices.ContainsFunc(changes, func(c assign.Change) bool { return c.Lost })
	if takesFromSilentPeer {
		// It may be this peer that is cut off, or Redis that hangs. Once the log answers, the others get
		// the time for one more report.
		if !l.reachesLog(ctx) || !jobs.Sleep(ctx, reportInterval) {
			return
		}
		changes, s = l.plan()
	}

	l.commit(ctx, s, changes)
}

func (l *leader) reachesLog(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, l.config.Timing.Silence)
	defer cancel()
	return l.config.Group.Barrier(ctx) == nil
}

// plan returns the changes to a snapshot.
func (l *leader) plan() ([]assign.Change, *snapshot) {
	leads := l.config.Group.Leads()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.catalog.now()
	if !leads {
		l.planner = nil
		return nil, s
	}
	current := make(map[string]assign.Assignment, len(s.assignments))
	for name, a := range s.assignments {
		current[name.String()] = a.Assignment
	}

	changes := l.plannerLocked().Plan(current, l.config.Group.Size(), time.Now())
	if l.config.ServeAlone {
		changes = slices.DeleteFunc(changes, func(c assign.Change) bool { return c.Lost && l.isMember(current[c.Stream]) })
	}

	return changes, s
}

// isMember reports whether the peer of an assignment has neither left nor been replaced.
func (l *leader) isMember(a assign.Assignment) bool {
	return slices.ContainsFunc(l.config.Group.Members(), func(m group.Member) bool {
		return m.ID == a.Peer || (m.ID == "" && m.Name == a.Name)
	})
}

// commit writes changes unless the assignments have changed since the snapshot. After a failure the
// next plan has them again.
func (l *leader) commit(ctx context.Context, s *snapshot, changes []assign.Change) {
	for batch := range slices.Chunk(changes, maxWrites) {
		_ = l.write(ctx, s, batch)
		l.catalog.refresh()
	}
}

func (l *leader) write(ctx context.Context, s *snapshot, changes []assign.Change) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var writes []lb.ItemWrite
	for _, c := range changes {
		name, _ := lb.ParseStream(c.Stream) // a peer has written it
		w := lb.ItemWrite{Table: AssignmentTable, Key: c.Stream, Revision: s.assignments[name].revision}
		if c.Peer != "" {
			w.Value = string(encode(c.Assignment))
		} else if pin, isPinned := l.config.Store.Tables().Get(PinTable, c.Stream); isPinned {
			writes = append(writes, lb.ItemWrite{Table: PinTable, Key: c.Stream, Revision: pin.Revision})
		}
		writes = append(writes, w)
	}
	return l.config.Store.WriteItems(ctx, writes...)
}
