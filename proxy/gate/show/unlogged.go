package show

import (
	"context"
	"strconv"
	"strings"
	"time"

	"srsx/lb/jobs"
)

// If a restart lost a show that the log has not taken, the links of the last show would open its files.
// So a file has a line for each: its ID, and its encoder if this peer knows that.

// Unlogged returns the shows that count at this peer, although its tables lack them.
func (r *Register) Unlogged() (ids []ID) {
	if r == nil {
		return nil
	}

	for pending := range r.pending.Range {
		key, _ := pending.(string)
		stored, _ := r.store.Tables().Get(table, key)

		if value := r.get(key); len(key) == len(digest("")) && value > max(stored.Value, unnamed) {
			ids = append(ids, showOf(key, value).ID)
		}
	}

	return ids
}

// Restore takes the text that save got last before a restart. From now on, save gets a new one before such a show
// begins. Call Restore before the first show.
func (r *Register) Restore(saved string, save func(text string) error) {
	r.save = save

	for line := range strings.Lines(saved) {
		text, encoder, _ := strings.Cut(strings.TrimSpace(line), " ")
		id := Parse(text).ID
		if time.Since(id.Began()) >= memory {
			continue
		}

		r.Hear(id)

		if s := r.stateOf(id.key()); encoder != "" && s.phase == "" && r.Find(id).ID == id {
			r.hear(s.next(restored, encoder, id.Began().Add(-time.Millisecond))) // any later row replaces it
		}
	}
}

func (r *Register) saveUnlogged(ctx context.Context) error {
	if r.save == nil {
		return nil
	}

	r.saving.Lock()
	defer r.saving.Unlock()

	var text strings.Builder
	for _, id := range r.Unlogged() {
		line := string(id) + " " + r.stateOf(id.key()).encoder
		text.WriteString(strings.TrimSpace(line) + "\n")
	}

	err := r.save(text.String())
	if err != nil {
		r.log.ErrorContext(ctx, "a new show is not saved", "err", err, "next", "do not restart this peer before its cluster is back")
	}

	return err
}

// unloggedRows returns the rows of those shows, and of each [Register.Close] that the log has not taken.
func (r *Register) unloggedRows() (rows []row) {
	for _, id := range r.Unlogged() {
		rows = append(rows, id.row())
	}

	for pending := range r.pending.Range {
		key, _ := pending.(string)
		if of, isState := strings.CutSuffix(key, stateSuffix); isState && r.stateOf(of).phase == closed {
			rows = append(rows, row{Key: key, Value: r.get(key)})
		}
	}

	return rows
}

// LogJob brings those rows into the log, also after their encoders have left.
func (r *Register) LogJob() jobs.Job {
	write := func(ctx context.Context) {
		for _, next := range r.unloggedRows() {
			err := r.replace(ctx, next)
			if err != nil { // the next pass tries again
				return
			}
		}
	}

	return jobs.Job{Name: "shows.log", Every: writeTimeout, Do: jobs.Func(write)}
}

func (id ID) row() row {
	return row{Key: id.key(), Value: strconv.FormatInt(id.Began().UnixMilli(), 10)}
}
