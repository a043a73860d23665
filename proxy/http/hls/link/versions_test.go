package link

import (
	"strconv"
	"strings"
	"testing"
)

// counter counts the versions that are signed.
type counter struct {
	Shared

	builds int
}

func (c *counter) get(text string) (common, own string) {
	in := inputOf(text)
	before := len(c.results)
	signed := c.Sign(&in.Input, in.Section)
	c.builds += len(c.results) - before

	return signed.Text, signed.own
}

func TestViewersShareAVersionWithoutTheirQueries(t *testing.T) {
	for _, text := range []string{
		"a.ts\nb.ts\n",
		"a.ts?hls_ctx=NAME\r\nb.ts?hls_ctx=NAME",
		"#EXT-X-PART:URI=\"p.mp4?session=NAME&jwt=NAME\"\ns.mp4?session=NAME&jwt=NAME\n",
	} {
		var c counter
		for _, viewer := range []string{"first", "second", "third"} {
			common, _ := c.get(strings.ReplaceAll(text, "NAME", viewer))
			if strings.Contains(common, "first") || c.builds != 1 {
				t.Errorf("%s viewer: %q after %d builds; want one text without names", viewer, common, c.builds)
			}
		}
	}
}

func TestOldVersionsAreDropped(t *testing.T) {
	for name, drop := range map[string]func(*counter){
		"by age": func(c *counter) { c.Sweep() },
		"by size": func(c *counter) {
			for i := range 100 {
				c.get(strings.Repeat("#comments\n", 10<<10) + strconv.Itoa(i))
			}
		},
	} {
		var c counter
		c.get("old")
		drop(&c)

		c.builds = 0
		c.get("old")
		if c.builds != 1 {
			t.Errorf("%s: the version is still in memory", name)
		}
	}
}

func FuzzFillRestoresTheText(f *testing.F) {
	for _, seed := range []string{"", "?", "a?x\nb?xy\nc?x", "a?x\n~own!", "~own?x\n!", "a?hls_ctx=\n", "a?hls_ctx=1&b\n", "a??x\"?x\""} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, text string) {
		common, own := split(nil, []byte(text))
		if fill(string(common), own) != text {
			t.Errorf("%q is split into %q and %q", text, common, own)
		}
	})
}
