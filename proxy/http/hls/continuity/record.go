package continuity

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"srsx/lb"
)

// A show's record is in the shared tables, so it outlives each peer. It has a row in two of them, under the
// stream's name. The leader writes the moves, watched or not (recorder.go). The first peer that serves a playlist
// after a move writes its numbers. No row has a token, or changes with a segment.
const (
	movesTable   = "hls-moves"
	numbersTable = "hls-numbers"

	maxRecorded = 64      // playlists of a stream
	maxRows     = 250_000 // of all tables; beyond it, further shows get no record

	// writeTimeout is how long a viewer waits for the log. Its peer then decides alone, and writes later.
	writeTimeout = 500 * time.Millisecond
	writePause   = 2 * time.Second // between two such later writes of a playlist
)

// Tables returns the tables of the records.
func Tables() []lb.Table {
	expiry := func(row lb.Item) (time.Time, []lb.Item) {
		if row.Value != "" {
			return time.Time{}, nil
		}

		return row.Written(), nil
	}

	return []lb.Table{{Name: movesTable, Local: true, Expiry: expiry}, {Name: numbersTable, Local: true, Expiry: expiry}}
}

// move is a change of a stream's primary origin.
type move struct {
	From      lb.OriginID `json:"from"`
	To        lb.OriginID `json:"to"`
	At        time.Time   `json:"at"`
	IsPlanned bool        `json:"planned,omitempty"` // both origins had the stream for a while
}

// numbers is a row of numbersTable.
type numbers struct {
	Playlists map[string]numbering `json:"playlists,omitempty"` // by [Request.Playlist]
	Lead      lead                 `json:"lead,omitzero"`       // of the playlists that the stream's master lists
}

// readRow returns the zero value for a row that is missing or invalid.
func readRow[T any](store lb.Store, table string, stream lb.Stream) (value T, revision uint64) {
	if store == nil {
		return value, 0
	}

	row, _ := store.Tables().Get(table, stream.String())

	err := json.Unmarshal([]byte(row.Value), &value)
	if err != nil {
		return *new(T), row.Revision
	}

	return value, row.Revision
}

func writeOf(table string, stream lb.Stream, value any, revision uint64) lb.ItemWrite {
	text, _ := json.Marshal(value) // cannot fail

	return lb.ItemWrite{Table: table, Key: stream.String(), Value: string(text), Revision: revision}
}

// recorded is what the records say about one playlist.
type recorded struct {
	own  numbering // Next is 0 if the record lacks the playlist
	lead lead

	master    lb.Stream
	tables    lb.Tables // from which it was read
	revisions [2]uint64 // of the stream's row and its master's
}

// readRecord updates p.recorded. It is cheap while the tables stay the same. p.mu is held.
func (t *Tracker) readRecord(p *playlist, r *Request) {
	store := t.config.Records
	if store == nil {
		return
	}

	last := &p.recorded
	hasMaster := r.Master != r.Stream // a viewer without one gets the same playlist
	if last.master != r.Master && (hasMaster || last.master.IsZero()) {
		*last = recorded{master: r.Master}
	}

	tables := store.Tables()
	if tables == last.tables {
		return
	}
	last.tables = tables

	revisions := [2]uint64{tables.LastRevision(numbersTable, r.Stream.String()), tables.LastRevision(numbersTable, last.master.String())}
	if revisions == last.revisions {
		return
	}

	ofStream, _ := readRow[numbers](store, numbersTable, r.Stream)
	ofMaster, _ := readRow[numbers](store, numbersTable, last.master)
	last.own = ofStream.Playlists[r.Playlist]
	last.lead = ofMaster.Lead
	last.revisions = revisions
}

// write records a numbering, unless another peer was first. It returns the one that counts.
func (t *Tracker) write(ctx context.Context, r Request, n numbering) numbering {
	const maxTries = 4

	store := t.config.Records
	if store == nil || n.Relayed {
		return n
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), writeTimeout) // other requests wait for it
	defer cancel()

	for range maxTries {
		winner, writes := planWrites(store, r, n)
		if len(writes) == 0 {
			return winner
		}

		err := store.WriteItems(ctx, writes...)
		if !errors.Is(err, lb.ErrConflict) {
			break
		}

		_ = t.config.Group.Barrier(ctx) // after a failure, the next write fails too
	}

	return n
}

func planWrites(store lb.Store, r Request, n numbering) (winner numbering, writes []lb.ItemWrite) {
	own, revision := readRow[numbers](store, numbersTable, r.Stream)
	stored, isStored := own.Playlists[r.Playlist]
	if !isStored && (len(own.Playlists) >= maxRecorded || store.Tables().Len() >= maxRows) {
		return n, nil
	}

	if own.Playlists == nil {
		own.Playlists = make(map[string]numbering)
	}

	if n.isNewerThan(&stored) {
		own.Playlists[r.Playlist] = n
		writes = append(writes, writeOf(numbersTable, r.Stream, own, revision))
	} else if stored.Origin == n.Origin && stored.Show == n.Show {
		n = stored
	}

	master := own
	if r.Master != r.Stream {
		master, revision = readRow[numbers](store, numbersTable, r.Master)
	}

	if n.leads(&master.Lead) {
		master.Lead = lead{numbering: n, Stream: r.Stream.String()}
		next := writeOf(numbersTable, r.Master, master, revision)
		writes = slices.DeleteFunc(writes, func(w lb.ItemWrite) bool { return w.Key == next.Key })
		writes = append(writes, next)
	}

	return n, writes
}

// completeRecord writes in the background what the record lacks: a playlist's first numbers, a better forecast, or
// what was decided without the log. Without other peers, only changed numbers are of use. p.mu is held.
func (t *Tracker) completeRecord(ctx context.Context, p *playlist, r *Request) {
	isOfUse := t.config.Records != nil && !p.Relayed && (p.isRewritten() || !t.config.Group.IsSingle())
	if !isOfUse || time.Since(p.written) < writePause {
		return
	}

	if p.isNewerThan(&p.recorded.own) || p.leads(&p.recorded.lead) {
		p.written = time.Now()
		go t.write(ctx, Request{Stream: r.Stream, Master: p.recorded.master, Playlist: r.Playlist}, p.numbering)
	}
}
