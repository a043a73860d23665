package adopt

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"srsx/proxy/inet"
)

// MediaMTX admits a client if one user fits its address, its login and its path. Behind a peer that check has two
// halves: the peer judges the address, and the origin judges the login. They add up to the old check only if every
// admitted address may use every admitted login.

const (
	usersKey = "authInternalUsers"
	anyUser  = "any" // needs no login
)

// mtxUser is an entry of authInternalUsers.
type mtxUser struct {
	User        string          `json:"user"`
	Pass        string          `json:"pass,omitempty"`
	IPs         []string        `json:"ips,omitempty"`
	Permissions []mtxPermission `json:"permissions"`

	networks inet.Networks // of IPs; empty: all
}

type mtxPermission struct {
	Action string `json:"action"`
	Path   string `json:"path,omitempty"`
}

// without returns the user without the permissions for some actions, and only with those alone.
func (u mtxUser) without(actions ...string) mtxUser {
	u.Permissions = slices.DeleteFunc(slices.Clone(u.Permissions), func(p mtxPermission) bool { return slices.Contains(actions, p.Action) })
	return u
}

func (u mtxUser) only(actions ...string) mtxUser {
	u.Permissions = slices.DeleteFunc(slices.Clone(u.Permissions), func(p mtxPermission) bool { return !slices.Contains(actions, p.Action) })
	return u
}

// isLocal reports whether only the server's own host may use the user.
func (u mtxUser) isLocal() bool {
	return len(u.networks) > 0 && !slices.ContainsFunc(u.networks, func(n netip.Prefix) bool { return !n.Addr().IsLoopback() })
}

// moveGuards moves the hook, or the users' addresses, to the peer.
func (f *mtxFile) moveGuards() (err error) {
	method := cmp.Or(f.text("authMethod"), "internal")
	if f.text("externalAuthenticationURL") != "" {
		return f.keepHook(f.place("externalAuthenticationURL"), "adopt moves a hook only as authMethod: http and authHTTPAddress, which 1.6 has brought")
	}
	if method == "http" {
		return f.moveHook()
	}
	if method == "jwt" { // the origin goes on checking tokens, and they name no address
		return nil
	}
	if method != "internal" {
		return fmt.Errorf("%s: authMethod %.64q is a guard that adopt does not know", f.place("authMethod"), method)
	}

	f.users, err = f.readUsers()
	if err == nil && f.mayHave(usersKey) {
		err = f.moveUsers()
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", f.place(usersKey), usersKey, err)
	}

	return nil
}

func (f *mtxFile) hasOlderLogins() bool {
	return f.hasKey("path.publishUser", "path.publishPass", "path.publishIPs", "path.readUser", "path.readPass", "path.readIPs")
}

func (f *mtxFile) moveUsers() (err error) {
	// MediaMTX takes the older logins only beside its default users, and gives each the network 0.0.0.0/0.
	publishers, _ := grantsFor(f.users, "publish")
	readers, _ := grantsFor(f.users, "read")
	if f.hasOlderLogins() && publishers == nil && readers == nil {
		f.publish = []rule{{from: inet.Networks{netip.PrefixFrom(netip.IPv4Unspecified(), 0)}}, {deny: true}}
		f.play = f.publish
		f.note("From 1.6 on, MediaMTX refuses IPv6 clients if a path has a key such as readUser. So does the peer.", "To admit them, remove the peer's rules.")

		return nil
	}

	var kept []string // actions for which the local users do not pass the peer
	rules := make(map[string][]rule)
	for _, action := range []string{"publish", "read"} {
		twins := f.twins
		rules[action], err = f.rulesFor(f.users, action)
		if err != nil {
			f.twins = twins
			kept = append(kept, action)
			rules[action], err = f.rulesFor(slices.DeleteFunc(slices.Clone(f.users), mtxUser.isLocal), action)
		}
		if err != nil {
			return err
		}
	}

	f.publish = rules["publish"]
	f.play = rules["read"]
	f.admitPeers(kept)
	if !f.survivesVariables(f.originUsers) {
		return fmt.Errorf("variables give this host rights that all clients of the peer would get; write those users into %s", f.path)
	}

	return nil
}

// grant is one permission of a user. Its path is a name, or a prefix of names followed by a star.
type grant struct {
	mtxUser

	path string
}

func (g grant) covers(path string) bool {
	prefix, isPrefix := strings.CutSuffix(g.path, "*")
	return g.path == path || (isPrefix && strings.HasPrefix(path, prefix))
}

// prefixPattern matches the regular expressions for all paths, and for those in a folder.
var prefixPattern = regexp.MustCompile(`^~(?:\^((?:[\w-]+/)*))?(?:\.[*+]\$?)?$`)

var namePattern = regexp.MustCompile(`^~\^([\w/-]+)\$$`)

// grantsFor returns the permissions for an action, or nil if none of them depends on an address.
func grantsFor(users []mtxUser, action string) (grants []grant, err error) {
	for _, user := range users {
		for _, permission := range user.Permissions {
			if permission.Action == action {
				grants = append(grants, grant{mtxUser: user, path: cmp.Or(permission.Path, "*")})
			}
		}
	}

	if !slices.ContainsFunc(grants, func(g grant) bool { return len(g.IPs) > 0 }) {
		return nil, nil
	}

	for i, g := range grants {
		found := prefixPattern.FindStringSubmatch(strings.ReplaceAll(g.path, `\/`, "/"))
		if found != nil {
			grants[i].path = found[1] + "*"
		} else if name := namePattern.FindStringSubmatch(g.path); name != nil {
			grants[i].path = name[1]
		} else if strings.HasPrefix(g.path, "~") {
			return grants, fmt.Errorf("a peer's rules cannot express the path %.64q; use names, or a folder such as ~^site/", g.path)
		}
	}

	return grants, nil
}

// rulesFor returns the rules that admit the addresses of the users with an action.
func (f *mtxFile) rulesFor(users []mtxUser, action string) (rules []rule, err error) {
	grants, err := grantsFor(users, action)
	if grants == nil || err != nil {
		return nil, err
	}

	paths := []string{"*"}
	for _, g := range grants {
		paths = append(paths, g.path)
	}

	// Names come before prefixes, and longer prefixes before shorter ones.
	slices.SortFunc(paths, func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(a, "*"), strings.Count(b, "*")), cmp.Compare(len(b), len(a)), cmp.Compare(a, b))
	})

	seen := make(map[string]bool)
	for _, path := range slices.Compact(paths) {
		admitted, err := f.audienceWithTwin(grants, path)
		if err != nil {
			return nil, fmt.Errorf("to %s %s, %w", action, strings.Replace(path, "*", "...", 1), err)
		}

		if pattern := peerPattern(path); !seen[pattern] {
			seen[pattern] = true
			rules = append(rules, admitted.rules(pattern)...)
		}
	}

	return rules, nil
}

// peerPattern returns what a peer calls a path. It is empty for all paths.
func peerPattern(path string) string {
	switch {
	case path == "*":
		return ""
	case strings.Contains(path, "/"):
		return path
	default:
		return "live/" + path
	}
}

// audience is a set of addresses.
type audience struct {
	isAll    bool
	networks inet.Networks
}

func (a *audience) add(user mtxUser) {
	a.isAll = a.isAll || len(user.networks) == 0
	for _, network := range user.networks {
		if !slices.Contains(a.networks, network) {
			a.networks = append(a.networks, network)
		}
	}
}

func (a *audience) isEmpty() bool { return !a.isAll && len(a.networks) == 0 }

func (a *audience) contains(other audience) bool {
	isOutside := func(inner netip.Prefix) bool {
		return !slices.ContainsFunc(a.networks, func(outer netip.Prefix) bool { return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr()) })
	}

	return a.isAll || (!other.isAll && !slices.ContainsFunc(other.networks, isOutside))
}

func (a *audience) rules(pattern string) []rule {
	switch {
	case a.isAll:
		return []rule{{match: pattern}}
	case a.isEmpty():
		return []rule{{match: pattern, deny: true}}
	default:
		return []rule{{match: pattern, from: a.networks}, {match: pattern, deny: true}}
	}
}

// audienceOf returns the addresses that may use a path. It fails if they may not all use the same logins.
func audienceOf(grants []grant, path string) (all audience, err error) {
	grants = slices.DeleteFunc(slices.Clone(grants), func(g grant) bool { return !g.covers(path) })
	for _, g := range grants {
		all.add(g.mtxUser)
	}

	for _, login := range grants {
		var own audience
		for _, g := range grants {
			if g.User == anyUser || (g.User == login.User && g.Pass == login.Pass) {
				own.add(g.mtxUser)
			}
		}

		if !own.contains(all) {
			return all, fmt.Errorf("the user %.64q has fewer ips than other users, but a peer sees no logins and the origin no addresses. "+
				"Give these users the same ips, or give that one a password and no ips", login.User)
		}
	}

	return all, nil
}

// audienceWithTwin is audienceOf with a check of the path's twin. To a peer, cam and live/cam are one stream.
func (f *mtxFile) audienceWithTwin(grants []grant, path string) (audience, error) {
	own, err := audienceOf(grants, path)
	name := strings.TrimPrefix(path, "live/")
	if err != nil || path == "*" || strings.Contains(name, "/") {
		return own, err
	}

	twinPath := name
	if name == path {
		twinPath = "live/" + name
	}

	twin, err := audienceOf(grants, twinPath)
	switch {
	case err != nil || twin.isEmpty(): // the origin refuses all clients of an empty one
		return own, err
	case !twin.contains(own) && f.canClose(twinPath, grants):
		f.twins = appendNew(f.twins, twinPath)
	case !twin.contains(own):
		return own, fmt.Errorf("more addresses are allowed than for %s, but a peer takes NAME and live/NAME for one stream. "+
			"Give both paths the same permissions", strings.Replace(twinPath, "*", "NAME", 1))
	case !own.contains(twin):
		f.note("A peer takes NAME and live/NAME for one stream, so the stricter rule of "+path+" applies to both.", "Rename one, if you use both.")
	}

	return own, nil
}

// admitPeers adds users that let the peers publish and play. The old ones stay in their places, for RTSP, the API
// and the variables. For the kept actions, a local user must not fit a peer, or all its clients would be that user.
func (f *mtxFile) admitPeers(kept []string) {
	peers := f.peersOnly()
	f.originUsers = slices.Clone(f.users)

	for i, user := range f.users {
		if user.isLocal() && len(user.only(kept...).Permissions) > 0 {
			f.keepFromPeers(i, kept)
			user = user.without(kept...)
		}

		own := audience{}
		own.add(user)

		user = user.only("publish", "read")
		user.IPs = networkTexts(peers)
		if len(user.Permissions) > 0 && !own.contains(audience{networks: peers}) {
			f.originUsers = append(f.originUsers, user)
			f.notePeersHost()
		}
	}
}

func (f *mtxFile) notePeersHost() {
	if f.originIP.IsLoopback() && f.keepRTSP && f.serves("rtsp") {
		f.danger("The origin must admit the peer's address, so this host can now use RTSP with the rights of the listed ips.",
			"Make sure that no tunnel or proxy on this host leads to that port.")
	}
}

// keepFromPeers leaves some actions of a local user only to the addresses that no peer has.
func (f *mtxFile) keepFromPeers(i int, actions []string) {
	user := f.users[i]
	what := "Programs on this host now need the same login as other hosts to " + strings.Join(actions, " and ")

	rest := slices.DeleteFunc(slices.Clone(user.networks), func(n netip.Prefix) bool { return slices.ContainsFunc(f.peersOnly(), n.Overlaps) })
	if len(rest) == len(user.networks) {
		f.note(what+" at the peer's ports.", "Give them that login, or add -keep-rtsp and let them use RTSP.")
		return
	}

	f.note(what+", also by RTSP at 127.0.0.1. The origin cannot tell them from the peer's clients.",
		"Give them that login, also in commands such as runOnDemand. To keep RTSP as it is, add -keep-rtsp, and name this host's private address in both -origin-ip and -peers.")

	f.originUsers[i] = user.without(actions...)
	if len(rest) > 0 {
		user.IPs = networkTexts(rest)
		f.originUsers = append(f.originUsers, user.only(actions...))
	}
}

// peersOnly returns the peers' addresses without loopback, unless the origin is there.
func (f *mtxFile) peersOnly() inet.Networks {
	if f.originIP.IsLoopback() {
		return f.peers
	}

	return f.peers[1:]
}

// apiLogin returns user:password for the Control API, or nothing if the peers need no login.
func (f *mtxFile) apiLogin(users []mtxUser) (login []string, mayCall bool) {
	for _, user := range users {
		var own audience
		own.add(user)

		mayUseAPI := slices.ContainsFunc(user.Permissions, func(p mtxPermission) bool { return p.Action == "api" })
		if !mayUseAPI || !own.contains(audience{networks: f.peersOnly()}) {
			continue
		}
		if user.User == anyUser {
			return nil, true
		}

		isHashed := strings.Contains(user.User+user.Pass, ":") // as in sha256:...
		if !isHashed && user.Pass != "" {
			login = []string{user.User + ":" + user.Pass}
		}
	}

	return login, login != nil
}
