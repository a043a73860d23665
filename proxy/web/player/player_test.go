package player_test

import (
	"io/fs"
	"regexp"
	"strings"
	"testing"

	"srsx/proxy/web/player"
)

// Every file that the page refers to is embedded.
func TestPageIsComplete(t *testing.T) {
	files := player.FS()
	page, err := fs.ReadFile(files, "index.html")
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`(?:src|href)="([^"]*)"`).FindAllStringSubmatch(string(page), -1)
	if len(named) == 0 {
		t.Fatal("the page names no script")
	}
	for _, match := range named {
		if info, err := fs.Stat(files, strings.TrimPrefix(match[1], "/")); err != nil || info.Size() == 0 {
			t.Errorf("%s: %v; want a file of the page's own", match[1], err)
		}
	}
	for _, library := range []string{"hls", "mpegts"} {
		if _, err := fs.Stat(files, library+".LICENSE"); err != nil {
			t.Errorf("licence of %s: %v", library, err)
		}
	}
}

func TestPageAvoidsWhatOlderPhonesLack(t *testing.T) {
	recent := regexp.MustCompile(`light-dark\(|color-mix\(|:has\(|\.(toSorted|toReversed|groupBy|at|requestSubmit|timeout|any)\(`)
	names, _ := fs.Glob(player.FS(), "*")
	for _, name := range names {
		text, _ := fs.ReadFile(player.FS(), name)
		if name != "hls.min.js" && name != "mpegts.js" && recent.Match(text) {
			t.Errorf("%s uses %s, which iOS 15 lacks", name, recent.Find(text))
		}
	}
}
