package operator

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"github.com/urfave/cli/v2"

	"srsx/cmd/srsx/command"
)

// listFiles builds the command "list" for a noun that is kept in files. describe fails for any other file.
func (b builder) listFiles(noun string, table layout, describe func(path string) ([]row, error)) *cli.Command {
	table.wide = slices.Insert(table.wide, 0, "file")
	table.short = slices.Insert(table.short, 0, field("file"))

	listFolder := func(c *cli.Context) error {
		rows, skipped, err := describeFolder(cmp.Or(c.Args().First(), "."), describe)
		if err != nil {
			return err
		}

		if len(skipped) > 0 {
			defer call{Context: c, process: b.process}.note("skipped files that are not valid %s: %s", noun, nameFew(skipped))
		}

		return b.printFromFiles(c, noun, table, rows)
	}

	return &cli.Command{Name: "list", ArgsUsage: "[DIR]", Usage: "list the " + noun + " in this folder, or in DIR", Action: command.WithArgs(listFolder)}
}

func describeFolder(dir string, describe func(path string) ([]row, error)) (rows []row, skipped []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, nil, err
	}

	rows = []row{}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // Stat follows the links of a Kubernetes secret
			continue
		}

		found, err := describe(path)
		if err != nil {
			skipped = append(skipped, entry.Name())
		}

		for _, r := range found {
			r["file"] = entry.Name()
			rows = append(rows, r)
		}
	}

	return rows, skipped, nil
}

// printFromFiles prints rows that no peer has sent.
func (b builder) printFromFiles(c *cli.Context, noun string, table layout, rows []row) error {
	if command.WantsJSON(c) {
		return command.Print(c, "", row{noun: rows})
	}

	call{Context: c, process: b.process}.printTable(table, rows)

	return nil
}
