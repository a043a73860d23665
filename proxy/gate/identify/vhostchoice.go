package identify

import (
	"cmp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/inet/urltext"
)

// addUnlisted notes the host names of a request that only an origin can know as vhosts.
func (v VHosts) addUnlisted(t *Target) {
	for _, host := range []string{t.Host, queryVHost(t.Query)} {
		if v.Of(host) != v.upstreamOf(host) && !slices.Contains(t.Unlisted, canonicalHost(host)) {
			t.Unlisted = append(t.Unlisted, canonicalHost(host))
		}
	}
}

// addVHosts adds the target of an HTTP request in each other vhost that an origin may choose for it. Unlike other
// protocols, HTTP keeps the client's own host, by which the origin finds its folders and writes its links.
func (v VHosts) addVHosts(t *Target) {
	if len(v.current().byHost) == 0 || t.vhostInPath || v.isPlainChoice(t.Host, t.Query) {
		return
	}
	if !isMadeOf(t.Host, "-_.:", onlyASCII) {
		t.doubt(errHost) // SRS removes spaces from it
	}

	aliases := append([]lb.Stream{t.Written}, t.Aliases...)
	forms := t.Forms
	for _, vhost := range v.PossibleVHosts(t.Host, t.Query) {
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

// isPlainChoice reports whether every origin takes the same vhost from an HTTP request.
func (v VHosts) isPlainChoice(host, query string) bool {
	if queryVHost(query) == "" {
		return v.Of(host) == lb.DefaultVHost || v.Of(host) == host // SRS compares byte for byte
	}

	// After a parameter without a value, SRS misses the vhost, and takes the host.
	chosen := v.vhostParameter(query)
	read := urltext.SRSQuery(v.escapeQuery(query, nil))

	return chosen != "" && chosen != lb.DefaultVHost && chosen == cmp.Or(read["vhost"], read["domain"])
}

// PossibleVHosts returns the vhosts that an origin may choose for an HTTP request.
func (v VHosts) PossibleVHosts(host, query string) []string {
	host = urltext.BareHost(host)

	own := v.Of(cmp.Or(queryVHost(query), host))
	if v.isPlainChoice(host, query) {
		return []string{own}
	}

	return []string{lb.DefaultVHost, v.Of(host), own}
}
