package judge_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/test/kit/judge"
)

// mediaPlaylist lists segments of two seconds. A bar stands for a discontinuity.
func mediaPlaylist(first, discontinuities int, names string) string {
	text := fmt.Appendf(nil, "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:%d\n#EXT-X-DISCONTINUITY-SEQUENCE:%d\n", first, discontinuities)
	for name := range strings.FieldsSeq(names) {
		text = fmt.Appendf(text, "#EXTINF:2,\n%s\n", name)
	}

	return strings.ReplaceAll(string(text), "#EXTINF:2,\n|", "#EXT-X-DISCONTINUITY")
}

func TestForbiddenChangesOfAPlaylist(t *testing.T) {
	for name, c := range map[string]struct{ next, want string }{
		"it slides":               {mediaPlaylist(7, 1, "c d | e"), ""},
		"it starts again":         {mediaPlaylist(0, 0, "a"), "went back"},
		"it loses its end":        {mediaPlaylist(5, 0, "a | b c"), "went back"},
		"it loses its start":      {mediaPlaylist(9, 1, "| e"), "shrank"},
		"a link changes":          {mediaPlaylist(5, 0, "a | b c d?x"), "segment 8"},
		"a discontinuity is lost": {mediaPlaylist(7, 0, "c d e"), "segment 7"},
	} {
		var p judge.Playlists
		p.Add(mediaPlaylist(5, 0, "a | b c d"))
		p.Add(c.next)

		got := strings.Join(p.Changes(), "; ")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: changes = %q; want %q", name, got, c.want)
		}
	}
}

func TestLinksMayChangeOnlyEverySixHours(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it starts at midnight
		var p judge.Playlists

		time.Sleep(6*time.Hour - time.Second)
		p.Add(mediaPlaylist(0, 0, "a?1"))
		time.Sleep(10 * time.Second)
		p.Add(mediaPlaylist(0, 0, "a?2"))
		time.Sleep(2 * time.Second)
		p.Add(mediaPlaylist(0, 0, "a?3"))

		if changes := p.Changes(); len(changes) != 1 || !strings.Contains(changes[0], "a?3") {
			t.Errorf("changes = %q; want only the last", changes)
		}
	})
}
