//go:build linux

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"srsx/test/peertest"
	"srsx/test/waittest"
)

const (
	channelsPage  = "docs/reference/channels.md"
	recipeHeading = "## A backup encoder in five minutes"
)

func TestBackupEncoderByTheCommandsOfTheDocs(t *testing.T) {
	t.Parallel()
	followBackupRecipe(t, newSite(t, 1).desks[0], "")
}

// followBackupRecipe leaves out -dev if it gets a section with origins, as the recipe says.
func followBackupRecipe(t *testing.T, desk peertest.Terminal, origins string) {
	t.Helper()
	const slate, main, backup = "640", "320", "256" // the widths of their pictures
	recipe := commandsUnder(t, channelsPage, recipeHeading)
	background := func(line string) *peertest.Process {
		return peertest.Run(t, peertest.Command{Path: "/bin/sh", Args: []string{"-c", "exec " + line}, Dir: desk.Dir, Host: desk.Host})
	}

	desk.Shell(t, recipe.next())
	page, err := os.ReadFile(filepath.Join(peertest.Root(t), channelsPage))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), "```yaml\n")
	yaml, _, _ := strings.Cut(rest, "```")
	err = os.WriteFile(filepath.Join(desk.Dir, "srsx.yaml"), []byte(yaml+origins), 0o600)
	if err != nil {
		t.Fatal(err)
	}

	agent := strings.NewReplacer()
	address := "http://127.0.0.1:18080/live/show.flv"
	if origins != "" {
		agent = strings.NewReplacer(" -dev", "")
		address = "rtmp://127.0.0.1:11935/live/show"
	}
	desk.Shell(t, agent.Replace(recipe.next()))
	desk.Agent(t, "peer1", agent.Replace(recipe.next()))
	waittest.Eventually(t, "the channel is on air", func() bool { return strings.Contains(desk.Shell(t, "srsx channel list"), "on-air") })

	// One connection must show all inputs. The viewer prints the width of each key frame that it decodes.
	viewer := background("ffprobe -v quiet -analyzeduration 1M -skip_frame nokey -select_streams v -show_entries frame=width " +
		"-of default=nw=1:nk=1 " + address)
	sees := func(what, width string) {
		t.Helper()
		before := len(viewer.Output())
		waittest.Within(t, 2*time.Minute, "the viewer sees "+what, func() bool {
			return strings.Contains(viewer.Output()[before:], width+"\n")
		})
	}
	sees("the slate", slate)
	mainCommand := recipe.next()
	mainEncoder := background(mainCommand)
	background(recipe.next())
	sees("the main encoder", main)
	mainEncoder.Kill()
	sees("the backup", backup)
	background(mainCommand)
	sees("the main encoder again", main)

	if shown := desk.Shell(t, strings.Join(recipe.take(2), "\n")); !strings.Contains(shown, "in/backup") {
		t.Errorf("list and inspect print:\n%s", shown)
	}
	desk.Shell(t, recipe.next())
	sees("the chosen input", backup)
	desk.Shell(t, recipe.next())
	sees("the best input", main)
}
