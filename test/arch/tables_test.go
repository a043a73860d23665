package arch

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// tableRule finds code that decides by a literal where a table or a code exists.
type tableRule struct {
	pattern string
	home    string // the file that may do it
	instead string
	samples []string
}

func tableRules() []tableRule {
	const (
		kind     = `"(rtmp|flv|ts|mp3|aac|hls|whip|whep|srt|rtsp|pull|channel)"`
		flag     = `"(rtmp|http|api|srt|rtc|rtsp)"`
		constant = `(lb\.|fsm\.)?(RTMP|HTTP|API|SRT|RTC|RTSP)`
		compared = `\)?( [!=]= | \{\s+case )`
	)

	return []tableRule{
		{
			pattern: `\.(Kind|[pP]rotocol)` + compared + kind, instead: "ask proxy.Kind for a trait",
			samples: []string{`r.Kind != "hls"`, "switch r.Kind {\ncase \"whip\":", `string(r.Kind) == "pull"`},
		},
		{
			pattern: `, (` + flag + `, ` + flag + `|` + constant + `, ` + constant + `)[,)}]`, instead: "select the protocols by an lb.Trait",
			samples: []string{`[]string{"rtmp", "http", "api"}`, `[]lb.Protocol{lb.RTMP, lb.HTTP, lb.SRT}`, `CloseTCP(f, "rtmp", "rtc")`},
		},
		{
			pattern: `\.(Role|Serves)` + compared + `"(proxy|edge|both)"`, instead: "use proxy.PeerRole",
			samples: []string{`c.Role != "edge"`},
		},
		{
			pattern: `strings\.(Has|Contains|Cut)\w*\(.*([wW]hyDown|[vV]erdict\.Text|"no answer|ECONNREFUSED|SilentPort|ErrStalled|ErrTLSOnly)`,
			home:    "lb/verdicttext.go", instead: "ask lb.Verdict for a code",
			samples: []string{`strings.HasPrefix(cause, "no answer")`, `strings.Contains(o.WhyDown.Text, "refused")`},
		},
	}
}

func TestSharedCodeDecidesByTypes(t *testing.T) {
	texts := make(map[string]string)
	for _, f := range slices.DeleteFunc(sources(t), file.test) {
		text, err := os.ReadFile(filepath.Join("..", "..", f.name))
		if err != nil {
			t.Fatal(err)
		}

		texts[f.name] = string(text)
	}

	for _, r := range tableRules() {
		pattern := regexp.MustCompile(r.pattern)
		for _, sample := range r.samples {
			if !pattern.MatchString(sample) {
				t.Errorf("the rule misses %s", sample)
			}
		}

		for name, text := range texts {
			for _, at := range pattern.FindAllStringIndex(text, -1) {
				before := text[strings.LastIndex(text[:at[0]], "\n")+1 : at[0]]
				if name != r.home && !strings.Contains(before, "//") {
					t.Errorf("%s has %q; %s", name, text[at[0]:at[1]], r.instead)
				}
			}
		}
	}
}
