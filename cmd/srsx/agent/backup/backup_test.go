package backup_test

import (
	"bytes"
	"context"
	"io"
	"testing"
	"time"

	"srsx/cmd/srsx/agent/backup"
	"srsx/fsm"
	"srsx/lb/shared"
)

// busyLog applies one more entry just before it writes a snapshot.
type busyLog struct {
	backup.Group

	state *fsm.State
	store *shared.Store
	next  fsm.Command
}

func (*busyLog) Decisive() error               { return nil }
func (*busyLog) Barrier(context.Context) error { return nil }

func (l *busyLog) WriteSnapshot(w io.Writer) error {
	l.apply(l.next)
	_, err := l.state.Snapshot().WriteTo(w)

	return err
}

func (l *busyLog) apply(commands ...fsm.Command) {
	at := time.Unix(1, 0)
	l.store.Applied(l.state, at, l.state.Apply(l.state.Index()+1, at, commands...))
}

func TestBackupLeavesOutAnItemThatExpiresMeanwhile(t *testing.T) {
	expired := fsm.Item{Table: "keys", Key: "old", Value: "a", Revision: 1}
	valid := fsm.Item{Table: "keys", Key: "new", Value: "b", Revision: 2}

	log := &busyLog{state: fsm.NewState(), store: shared.New(shared.Config{}), next: fsm.RemoveItems(expired)}
	log.apply(fsm.MergeItem(expired), fsm.MergeItem(valid))

	var saved bytes.Buffer
	err := backup.Service{Group: log, Store: log.store}.SaveSnapshot(t.Context(), &saved)
	if err != nil {
		t.Fatal(err)
	}

	state, err := fsm.Restore(&saved)
	if err != nil {
		t.Fatal(err)
	}

	if state.Hash() != log.state.Hash() {
		t.Errorf("the backup, with %d items, differs from the log with %d", state.Tables().Len(), log.state.Tables().Len())
	}
}
