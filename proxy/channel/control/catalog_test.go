package control_test

import (
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/channel/control"
)

func TestOnlyTheRowsOfRemovedChannelsExpire(t *testing.T) {
	t.Parallel()

	written := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	for _, table := range control.Tables() {
		if table.Expiry == nil {
			t.Fatalf("%s keeps its tombstones forever", table.Name)
		}

		row := lb.Item{Table: table.Name, Key: "live/show", Value: "in use", Revision: uint64(written.UnixMilli())}
		if at, _ := table.Expiry(row); !at.IsZero() {
			t.Errorf("a row of %s expires at %v; want never", table.Name, at)
		}

		row.Value = ""
		if at, _ := table.Expiry(row); !at.Equal(written.AddDate(0, 0, 30)) {
			t.Errorf("a tombstone of %s from %v expires at %v; want 30 days later", table.Name, written, at)
		}
	}
}
