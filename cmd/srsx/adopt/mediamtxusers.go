package adopt

import (
	"cmp"
	"encoding/json"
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

// moveGuards moves the users' addresses to the peer, and returns the users.
func (f *mtxFile) moveGuards() (users []mtxUser, err error) {
	method := f.text("authMethod", "internal")
	if key := f.keyInForce("externalAuthenticationURL", "authMethod"); method == "http" || key != "authMethod" {
		return nil, f.keepHook(f.place(key), "a peer cannot call MediaMTX's kind of hook")
	}
	if method == "jwt" { // the origin goes on checking tokens, and they name no address
		return nil, nil
	}
	if method != "internal" {
		return nil, fmt.Errorf("%s: authMethod %.64q is a guard that adopt does not know", f.place("authMethod"), method)
	}

	err = f.refuseOtherAddressRules()
	if err != nil {
		return nil, err
	}

	users, err = f.readUsers()
	if err == nil {
		f.publish, err = f.rulesFor(users, "publish")
	}
	if err == nil {
		f.play, err = f.rulesFor(users, "read")
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", f.place(usersKey), usersKey, err)
	}

	f.admitPeers(users)

	return users, nil
}

// refuseOtherAddressRules finds the older form of address rules, and users in the environment.
func (f *mtxFile) refuseOtherAddressRules() error {
	for _, variable := range f.environ {
		name, _, _ := strings.Cut(variable, "=")
		if guardVariable.MatchString(name) {
			return fmt.Errorf("%s may hold an address rule; write it into %s, under %s", name, f.path, usersKey)
		}
	}

	paths, _ := f.values["paths"].(map[string]any)
	all := []any{f.values["pathdefaults"]}
	for _, path := range paths {
		all = append(all, path)
	}

	for _, path := range all {
		for _, key := range []string{"publiships", "readips"} {
			if ips := lowerKeys(path)[key]; ips != nil && fmt.Sprint(ips) != "[]" {
				return fmt.Errorf("%s: publishIPs and readIPs are an older form of address rules; write them as %s", f.path, usersKey)
			}
		}
	}

	return nil
}

var guardVariable = regexp.MustCompile(`^(MTX|RTSP)_(AUTHINTERNALUSERS.*|.*_(PUBLISH|READ)IPS)$`)

func (f *mtxFile) readUsers() (users []mtxUser, err error) {
	encoded := []byte(`[{"user": "any", "ips": ["127.0.0.1"], "permissions": [{"action": "api"}]}]`) // what counts of the default
	if value := f.values[strings.ToLower(usersKey)]; value != nil {
		encoded, err = json.Marshal(value)
	}
	if err == nil {
		decoder := json.NewDecoder(strings.NewReader(string(encoded)))
		decoder.DisallowUnknownFields() // it may be a guard
		err = decoder.Decode(&users)
	}

	for i := 0; err == nil && i < len(users); i++ {
		users[i].networks, err = inet.ParseNetworks(users[i].IPs...)
	}

	return users, err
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
		} else if strings.HasPrefix(g.path, "~") {
			return nil, fmt.Errorf("a peer's rules cannot express the path %.64q; use names, or a folder such as ~^site/", g.path)
		}
	}

	return grants, nil
}

// rulesFor returns the rules that admit the addresses of the users with an action.
func (f *mtxFile) rulesFor(users []mtxUser, action string) (rules []rule, err error) {
	grants, err := grantsFor(users, action)
	if grants == nil {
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
	case !twin.contains(own):
		return own, fmt.Errorf("more addresses are allowed than for %s, but a peer takes NAME and live/NAME for one stream. "+
			"Give both paths the same permissions", strings.Replace(twinPath, "*", "NAME", 1))
	case !own.contains(twin):
		f.note("A peer takes NAME and live/NAME for one stream, so the stricter rule of "+path+" applies to both.", "Rename one, if you use both.")
	}

	return own, nil
}

// admitPeers adds users that let the peers publish and play. The old ones stay, for RTSP and the API.
func (f *mtxFile) admitPeers(users []mtxUser) {
	all := slices.Clone(users)
	for _, user := range users {
		var own audience
		own.add(user)

		user.IPs = networkTexts(f.peersOnly())
		user.Permissions = slices.DeleteFunc(slices.Clone(user.Permissions), func(p mtxPermission) bool { return p.Action != "publish" && p.Action != "read" })
		if len(user.Permissions) > 0 && !own.contains(audience{networks: f.peersOnly()}) {
			all = append(all, user)
		}
	}

	if len(all) == len(users) {
		return
	}

	var value strings.Builder
	for _, user := range all {
		line, _ := json.Marshal(user) // cannot fail
		fmt.Fprintf(&value, "\n  - %s", line)
	}

	f.change(usersKey, value.String())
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
