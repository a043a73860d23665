//go:build full

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
)

// checkAccessibility fails for each serious or critical finding of axe-core in the page as it is now.
func (b tab) checkAccessibility(name string) {
	b.t.Helper()
	if read(b.t, b.ctx, "typeof axe") == "undefined" {
		source, err := os.ReadFile(filepath.Join(peertest.Root(b.t), ".tools", "js", "node_modules", "axe-core", "axe.min.js"))
		if err != nil {
			b.t.Fatalf("axe-core is not installed: make deps: %v", err)
		}
		read(b.t, b.ctx, "(() => {"+string(source)+"\n})()")
	}

	read(b.t, b.ctx, `(window.findings = null, axe.run({resultTypes: ['violations'], preload: false})
		.then(({violations}) => violations
			.filter(({impact}) => impact === 'serious' || impact === 'critical')
			.map(({id, nodes}) => id + ': ' + nodes[0].html.slice(0, 200) + ' ' + nodes[0].failureSummary), (error) => [error])
		.then((found) => { window.findings = found; }))`)
	b.await("window.findings")

	if found := read(b.t, b.ctx, `window.findings.join('\n')`); found != "" {
		b.t.Errorf("%s: axe-core finds:\n%s", name, found)
	}
}

// checkNavigation requires that the console's links to its pages are in one row, with their whole text.
func (b tab) checkNavigation(name string) {
	b.t.Helper()
	const misplaced = `[...document.querySelectorAll('nav a')]
		.filter((a, _, all) => a.offsetTop !== all[0].offsetTop || a.getClientRects().length > 1 || a.scrollWidth > a.clientWidth + 1)
		.map((a) => a.innerText)`
	if found := read(b.t, b.ctx, misplaced); found != "" {
		b.t.Errorf("%s: the navigation wraps or is cut at %s", name, found)
	}
}

// The pages come from the navigation, so that a new one is checked too.
func TestEveryPageOfTheConsoleIsAccessible(t *testing.T) {
	t.Parallel()
	heavy(t)
	peer := peertest.Start(t, peertest.Options{Flags: []string{"-dev"}})
	peer.Call(t, "POST", "/api/v1/keys", map[string]string{"stream": "live/studio"})
	b := newTab(t)
	b.open("http://" + peer.System)
	b.sees(".tiles")
	pages := strings.Split(read(t, b.ctx, "[...document.querySelectorAll('nav a')].map((a) => a.hash.slice(1))"), ",")

	const narrowest = 320 // pixels; WCAG 2.2, criterion 1.4.10
	for scheme, width := range map[string]int64{"light": narrowest, "dark": 1280} {
		b.emulate(width, scheme)
		for _, page := range pages {
			b.click("nav [href='#" + page + "']")
			b.await("document.title.includes('" + page + "')")
			b.sees("main :is(tbody tr, #rows .row)")
			b.look("console-page-" + page + "-" + scheme)
		}
	}
}
