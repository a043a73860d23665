package access

import (
	"path"
	"slices"
	"strings"

	"srsx/lb"
)

// What the rules and keys say about files. Package owner decides whose a file is.

// PublicPaths returns [Config.Public].
func (g *Guard) PublicPaths() []string { return g.policy.Load().public }

// IsPublic reports whether the operator has declared the decoded path of a file public, here or upstream. A path that
// an origin may read as another one is never public.
func (g *Guard) IsPublic(file string) bool {
	matches := func(pattern string) bool { return NewPattern(pattern).Matches(file) }

	up := g.peers.Upstream
	isListed := slices.ContainsFunc(g.PublicPaths(), matches) || (up != nil && slices.ContainsFunc(up.PublicPaths(), matches))

	return isListed && file == path.Clean(file) && !strings.Contains(file, "..") && !strings.ContainsAny(file, "%\\?#;\x00")
}

// Apps returns the apps that the rules for playing name, and those with a lock for players, now or earlier.
func (g *Guard) Apps() []string { return slices.Concat(g.policy.Load().apps, g.Keys().PrivateApps()) }

// HasApp reports whether Apps has an app. It is cheap however many there are.
func (g *Guard) HasApp(vhost, app string) bool {
	_, isInRules := slices.BinarySearch(g.policy.Load().apps, app)

	return isInRules || g.Keys().IsPrivateApp(vhost, app)
}

// appsOf returns the apps that patterns spell out, sorted.
func appsOf(rules []Rule) (apps []string) {
	for _, r := range rules {
		for _, p := range r.Match {
			app := path.Base(path.Dir(p.text))
			if app != "." && !strings.Contains(app, "*") {
				apps = append(apps, app)
			}
		}
	}

	slices.Sort(apps)

	return slices.Compact(apps)
}

// SinglesOut reports whether a rule guards a stream by its name, and not as it does all streams of its app.
func (g *Guard) SinglesOut(stream lb.Stream) bool {
	rules := g.policy.Load().play
	nameless := lb.Stream{VHost: stream.VHost, App: stream.App}

	return rules.audience(stream) != Everyone && rules.forStrangers(stream) != rules.forStrangers(nameless)
}
