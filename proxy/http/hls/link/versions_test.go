package link_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/proxy/http/hls/link"
)

// counter is a cache of the common texts themselves.
type counter struct {
	link.Versions[int, string]

	builds int
}

func (c *counter) get(text string) (common, own string) {
	return c.Get(0, []byte(text), func(common string) (string, int) {
		c.builds++
		return common, 0
	})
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
		"by age": func(c *counter) { c.Sweep(time.Now()) },
		"by size": func(c *counter) {
			for i := range 100 {
				c.get(strings.Repeat("a", 100<<10) + strconv.Itoa(i))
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
		common, own := new(counter).get(text)
		if link.Fill(common, own) != text || string(link.AppendFilled(nil, common, own)) != text {
			t.Errorf("%q is split into %q and %q", text, common, own)
		}
	})
}
