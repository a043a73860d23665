package operator

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"srsx/cluster/itemfile"
	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/reconfig"
	"srsx/fsm"
)

const snapshotPath = "/api/v1/snapshot"

func (b builder) snapshotCommand() *cli.Command {
	return &cli.Command{Name: "snapshot", Usage: "back up and restore the cluster state", Subcommands: []*cli.Command{
		b.command("save FILE", "write a snapshot to a file",
			saying("the snapshot is saved", func(ctx context.Context, c call) error {
				if err := c.download(ctx, snapshotPath, c.Args().First()); err != nil {
					return err
				}
				return command.Print(c.Context, "", row{"file": c.Args().First()})
			})),
		b.destructive("restore FILE", "restore a snapshot on all peers", saying("the snapshot is restored", restoreSnapshot), foreignFlag(), strictFlag()),
		b.listFiles("snapshots", plainLayout("written", "origins", "placements", "config"), describeSnapshot),
		{Name: "inspect", Usage: "verify and summarize a snapshot file", ArgsUsage: "FILE", Action: command.WithArgs(inspectSnapshot)},
	}}
}

func foreignFlag() cli.Flag {
	return &cli.BoolFlag{Name: "foreign", Usage: "also take the shared configuration and stream keys of another fleet"}
}

// mergePath is snapshotPath with the effect of -foreign.
func (c call) mergePath() string {
	if c.Bool("foreign") {
		return snapshotPath + "?foreign=true"
	}

	return snapshotPath
}

func restoreSnapshot(ctx context.Context, c call) error {
	path := c.Args().First()
	if _, err := readSnapshot(path); err != nil {
		disk := itemfile.NewDisk(path)
		defer disk.Close()

		items, _, itemsErr := disk.Poll()
		if itemsErr != nil || items.Len() == 0 {
			return err // do not send a corrupt file to the cluster
		}
		if disk.IsTorn() {
			c.note("srsx: warning: the end of %s is cut off or damaged, so the last changes of keys or rules may be missing", path)
		}

		return c.restoreItems(ctx, items)
	}

	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // read-only

	return c.send(ctx, "PUT", c.mergePath(), bufio.NewReader(file))
}

// restoreItems restores the items from a peer's data directory, as a backup of the time of their last change.
func (c call) restoreItems(ctx context.Context, items fsm.Tables) error {
	var last fsm.Item
	for item := range items.All() {
		last.Revision = max(last.Revision, item.Revision)
	}

	state := fsm.NewState()
	state.Apply(1, last.Written())
	state.SetTables(items)

	var backup bytes.Buffer
	if _, err := state.Snapshot().WriteTo(&backup); err != nil {
		return err
	}

	return c.send(ctx, "PUT", c.mergePath(), &backup)
}

func readSnapshot(path string) (*fsm.State, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // read-only
	state, err := fsm.Restore(bufio.NewReaderSize(file, 1<<20))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, cmp.Or(errors.Unwrap(err), err)) // the outer error speaks of a restore
	}
	return state, nil
}

// describeSnapshot returns one row.
func describeSnapshot(path string) ([]row, error) {
	state, err := readSnapshot(path)
	if err != nil {
		return nil, err
	}

	cluster, _ := state.Cluster()
	summary := row{
		"cluster": cluster.ID, "index": state.Index(), "written": state.Now().Format(time.RFC3339),
		"origins": state.OriginCount(), "placements": state.Len(), "hash": fmt.Sprintf("%016x", state.Hash()),
	}
	if version := reconfig.VersionIn(state.Tables()); version > 0 {
		summary["config"] = version
	}

	return []row{summary}, nil
}

func inspectSnapshot(c *cli.Context) error {
	rows, err := describeSnapshot(c.Args().First())
	if err != nil {
		return err
	}

	summary := rows[0]
	keys := []string{"cluster", "index", "written", "origins", "placements", "hash"}
	if summary["config"] != nil {
		keys = append(keys, "config")
	}

	var text strings.Builder
	for _, key := range keys {
		fmt.Fprintf(&text, "%-12s%s\n", key, cmp.Or(field(key).of(summary), "-"))
	}
	return command.Print(c, text.String(), summary)
}
