package continuity

import (
	"context"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

const (
	maxBatch = 256 // rows in one write
	// endInterval is the time between two searches for shows that are over.
	endInterval = 30 * time.Second
)

// Placements tells where the streams are.
type Placements interface {
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
	Events() (events <-chan lb.Event, cancel func())
}

// Recorder writes the moves of all streams into their records, and deletes the records of shows that are over.
// All fields are required.
type Recorder struct {
	Store      lb.Store
	Placements Placements
	Leads      func() bool // only the leader writes

	unplaced map[string]bool // the streams that the last search has found without a placement
}

// Jobs returns the recorder's work. Each peer runs it.
func (r *Recorder) Jobs() []jobs.Job {
	return []jobs.Job{
		{Name: "hls.record-moves", AtStart: true, Every: time.Second, Do: jobs.Func(r.followMoves)},
		{Name: "hls.end-records", Every: endInterval, Do: r.endRecords},
	}
}

// followMoves returns when the subscription is lost. A move that is not recorded costs an unwatched
// playlist its old segments.
func (r *Recorder) followMoves(ctx context.Context) {
	events, cancel := r.Placements.Events()
	defer cancel()

	moves := make(map[lb.Stream][]move)
	for {
		select {
		case <-ctx.Done():
			return
		case e, ok := <-events:
			if !ok {
				return
			}

			isMove := e.Kind == lb.StreamPromoted || e.Kind == lb.StreamReplaced || e.Kind == lb.StreamMoved
			if isMove && r.Leads() {
				moves[e.Stream] = append(moves[e.Stream], move{From: e.From, To: e.Origin, At: e.At, IsPlanned: e.Kind == lb.StreamPromoted})
			}
		}

		if len(moves) == maxBatch || (len(moves) > 0 && len(events) == 0) {
			_ = r.addMoves(ctx, moves)
			clear(moves)
		}
	}
}

func (r *Recorder) addMoves(ctx context.Context, moves map[lb.Stream][]move) error {
	if r.Store.Tables().Len() >= maxRows {
		return lb.ErrLimit
	}

	var writes []lb.ItemWrite
	for stream, added := range moves {
		all, revision := readRow[[]move](r.Store, movesTable, stream)
		all = append(all, added...)
		writes = append(writes, writeOf(movesTable, stream, all[max(len(all)-maxFormer, 0):], revision))
	}

	return r.write(ctx, writes)
}

// endRecords deletes the rows of streams that have had neither an encoder nor a viewer at two searches in a row.
func (r *Recorder) endRecords(ctx context.Context) error {
	before := r.unplaced
	r.unplaced = make(map[string]bool)
	if !r.Leads() {
		return nil
	}

	var writes []lb.ItemWrite
	for _, table := range Tables() {
		for row := range r.Store.Tables().Scan(table.Name, "") {
			if r.isInUse(row) {
				continue
			}

			r.unplaced[row.Key] = true
			if before[row.Key] {
				writes = append(writes, lb.ItemWrite{Table: row.Table, Key: row.Key, Revision: row.Revision})
			}
		}
	}

	return r.write(ctx, writes)
}

// isInUse also goes by the lead, because a master playlist may have no placement of its own.
func (r *Recorder) isInUse(row lb.Item) bool {
	stream, _ := lb.ParseStream(row.Key) // zero has no placement
	if _, _, isPlaced := r.Placements.Lookup(stream); isPlaced {
		return true
	}

	recorded, _ := readRow[numbers](r.Store, numbersTable, stream)
	leader, _ := lb.ParseStream(recorded.Lead.Stream)
	_, _, isPlaced := r.Placements.Lookup(leader)

	return isPlaced
}

func (r *Recorder) write(ctx context.Context, writes []lb.ItemWrite) error {
	ctx, cancel := context.WithTimeout(ctx, endInterval)
	defer cancel()

	for batch := range slices.Chunk(writes, maxBatch) {
		err := r.Store.WriteItems(ctx, batch...)
		if err != nil {
			return err
		}
	}

	return nil
}
