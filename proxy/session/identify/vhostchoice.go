package identify

import (
	"cmp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet/urltext"
)

// A request names its vhost plainly by the host, or by one parameter that all parsers find.
// Otherwise an origin may choose any vhost that the request names, or the default one.

const maxVHosts = 4 // that one request names

// addVHosts adds the target in each other vhost that an origin may choose for it.
func (v VHosts) addVHosts(t *Target) {
	hosts := namedHosts(t.Host, t.Query)
	if len(hosts) > maxVHosts {
		t.doubt(errReadings)
		return
	}
	for _, host := range hosts {
		if v.Of(host) != v.upstreamOf(host) {
			t.Unlisted = append(t.Unlisted, canonicalHost(host))
		}
	}
	if len(v.current().byHost) == 0 {
		return
	}
	if !t.vhostInDoubt && v.isPlainChoice(t.Host, t.Query) {
		return
	}
	vhosts := []string{lb.DefaultVHost}
	for _, host := range hosts {
		if !isMadeOf(host, "-_.:[]", onlyASCII) {
			t.doubt(errHost) // SRS removes slashes and spaces from it
		}
		vhosts = append(vhosts, v.Of(host))
	}
	if t.vhostInPath {
		return
	}
	aliases := append([]lb.Stream{t.Written}, t.Aliases...)
	forms := t.Forms
	for _, vhost := range vhosts {
		for _, alias := range aliases {
			alias.VHost = vhost
			t.addAlias(alias)
		}
		for _, form := range forms {
			form.VHost = vhost
			t.add(form)
		}
	}
}

// addMounted adds the streams of other vhosts that SRS may send for a live body. A mount without a vhost
// answers any host. That of the default vhost is always one, and can win even over a published stream:
// SRS forgets that a vhost has mounts whenever one of its streams ends.
func (v VHosts) addMounted(t *Target) {
	isLiveBody := t.Ext == ".flv" || t.Ext == ".ts" || t.Ext == ".aac" || t.Ext == ".mp3"
	if !isLiveBody || t.vhostInPath || v.placements == nil || len(v.current().byHost) == 0 {
		return
	}

	other := t.Stream
	if v.isPublished(t.Stream) {
		other.VHost = lb.DefaultVHost
		if other != t.Stream && v.isPublished(other) {
			t.addAlias(other)
		}

		return
	}

	for _, vhost := range append(v.Listed(), lb.DefaultVHost) {
		other.VHost = vhost
		if _, _, isPlaced := v.placements.Lookup(other); isPlaced && other != t.Stream {
			t.add(other) // an alias would also send the viewer there
		}
	}
}

// addVHostOfFolder adds the stream whose files an app such as example.com/live would overwrite, if that
// vhost has a folder of its name at the origin.
func (v VHosts) addVHostOfFolder(t *Target) {
	folder, app, isNested := strings.Cut(t.Written.App, "/")
	if isNested && v.Of(folder) == folder {
		t.addFormsIn(folder, app, t.Written.Name)
	}
}

// namedHosts returns the host, if there is one, and each other text that may be the value of a
// vhost or domain parameter. It stops after more than maxVHosts.
func namedHosts(host, query string) (hosts []string) {
	if host != "" {
		hosts = append(hosts, host)
	}
	previous := ""
	for field := range strings.FieldsFuncSeq(query, func(r rune) bool { return strings.ContainsRune(fieldEnds, r) }) {
		if urltext.IsVHostKey(previous) && !slices.Contains(hosts, field) && len(hosts) <= maxVHosts {
			hosts = append(hosts, field)
		}
		previous = field
	}
	return hosts
}

// isPlainChoice reports whether every origin takes the same vhost from a host and a query.
func (v VHosts) isPlainChoice(host, query string) bool {
	if !HasPlainKeys(query, '&', "vhost", "domain") || strings.Contains(query, lb.DefaultVHost) {
		return false
	}
	chosen := queryVHost(query)
	if chosen != cmp.Or(firstValue(query, "vhost"), firstValue(query, "domain")) || !isMadeOf(chosen, "-_.", onlyASCII) {
		return false
	}
	vhost := v.Of(cmp.Or(chosen, host))
	return vhost == lb.DefaultVHost || vhost == cmp.Or(chosen, host) // SRS compares byte for byte
}

// PossibleVHosts returns the vhosts that an origin may choose for an HTTP request.
func (v VHosts) PossibleVHosts(host, query string) []string {
	host = urltext.BareHost(host)
	if v.isPlainChoice(host, query) {
		return []string{v.Of(cmp.Or(queryVHost(query), host))}
	}
	vhosts := []string{lb.DefaultVHost}
	hosts := namedHosts(host, query)
	if len(hosts) > maxVHosts {
		return append(vhosts, v.Listed()...)
	}
	for _, named := range hosts {
		vhosts = append(vhosts, v.Of(named))
	}
	return vhosts
}
