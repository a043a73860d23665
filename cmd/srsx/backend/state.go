package backend

import (
	"context"
	"fmt"
	"slices"
	"time"

	"srsx/cmd/srsx/reconfig"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/locate"
	"srsx/lb/replicated"
	"srsx/lb/shared"
	"srsx/proxy/admin/client"
	"srsx/proxy/channel/control"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/http/hls/continuity"
)

// Schema returns the tables of all parts.
func Schema() shared.Schema {
	return slices.Concat(reconfig.Tables(), streamkey.Tables(), control.Tables(), locate.Tables(), show.Tables(),
		replicated.Tables(), continuity.Tables(), redisPeerTables())
}

// StartedWithState reports whether the peer has a Raft state or items of its fleet from its previous run.
func (b *Backend) StartedWithState() bool { return b.startedWithState }

func (b *Backend) hasOldState() bool {
	founded := false
	if b.Raft != nil {
		b.Raft.View(func(s *fsm.State) { _, founded = s.Cluster() })
	}

	return (founded || b.config.Store.Tables().Len() > 0) && !b.config.Store.HasMoved()
}

// AwaitState waits until this peer has the state that its group had at the start. It returns false if ctx ends first.
func (b *Backend) AwaitState(ctx context.Context) bool {
	backoff := jobs.Backoff{Min: time.Millisecond, Max: 100 * time.Millisecond}

	// After a crash, Redis has the old lease for some seconds. The peer serves by then, and can read the log.
	readingIsEnough := b.Raft == nil && b.startedWithState

	for ctx.Err() == nil {
		mayRead := readingIsEnough || b.Fleet.Decisive() == nil
		if mayRead && b.Fleet.Barrier(ctx) == nil {
			return true
		}

		backoff.Wait(ctx)
	}

	return false
}

// SharedLog is a log of commands, in Raft or Redis, with the state that it produces.
type SharedLog interface {
	View(read func(*fsm.State))
	Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error)
}

// Merge adds the origins, placements and items of other that the log's state lacks.
func Merge(ctx context.Context, log SharedLog, other *fsm.State) (merged client.Learnt, err error) {
	var commands []fsm.Command
	log.View(func(s *fsm.State) { commands, merged.Conflicts = s.ImportCommands(other) })

	schema := Schema()
	commands = slices.DeleteFunc(commands, func(c fsm.Command) bool {
		item, isItem := c.(fsm.MergeItem)
		return isItem && schema.IsLocal(item.Table)
	})
	const batchSize = 1000
	for batch := range slices.Chunk(commands, batchSize) {
		if _, err := log.Propose(ctx, batch...); err != nil {
			return merged, fmt.Errorf("%w: %w", lb.ErrUndecided, err)
		}

		merged.Changes += len(batch)
	}

	return merged, nil
}
