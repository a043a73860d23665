package identify

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync/atomic"

	"srsx/lb"
	"srsx/proxy/inet/urltext"
)

// VHosts is the set of configured virtual hosts. Any other host belongs to the default vhost, as in
// SRS. The zero value is empty.
type VHosts struct {
	list       *atomic.Pointer[vhostList] // shared by all copies; nil: empty
	placements Placements                 // may be nil
	dialects   Dialects                   // nil: all origins are SRS
	isGuarded  func() bool                // nil: always
}

// vhostList is immutable.
type vhostList struct {
	byHost   map[string]string // canonical host to the configured spelling
	complete bool              // the origins have no other vhosts
}

func (v VHosts) current() vhostList {
	if v.list == nil {
		return vhostList{}
	}
	return *v.list.Load()
}

// Replace gives v and all its copies the names of next. Both must come from [NewVHosts].
func (v VHosts) Replace(next VHosts) { v.list.Store(next.list.Load()) }

// NewVHosts builds the set from the configured names. A list that includes the default vhost is
// complete, so an edge shares one pull among all other hosts.
func NewVHosts(names ...string) (VHosts, error) {
	list := &vhostList{byHost: make(map[string]string, len(names)), complete: slices.Contains(names, lb.DefaultVHost)}
	for _, name := range names {
		if name == "" || strings.ContainsAny(name, "/?#%@ ") || hasControl(name) {
			return VHosts{}, fmt.Errorf("vhost %q: not a host name", name)
		}
		if name != lb.DefaultVHost {
			list.byHost[canonicalHost(name)] = name
		}
	}
	v := VHosts{list: new(atomic.Pointer[vhostList])}
	v.list.Store(list)
	return v, nil
}

// Of returns the vhost that a host, with or without port, belongs to.
func (v VHosts) Of(host string) string {
	byHost := v.current().byHost
	if len(byHost) == 0 {
		return lb.DefaultVHost
	}
	if name, ok := byHost[canonicalHost(host)]; ok {
		return name
	}
	return lb.DefaultVHost
}

// With returns a copy that asks placements which reading of an address is published.
func (v VHosts) With(placements Placements) VHosts {
	v.placements = placements
	return v
}

func (v VHosts) isPublished(s lb.Stream) bool {
	return v.placements != nil && isPublished(v.placements, s)
}

// upstreamOf returns the vhost to ask an origin for. Any host name may be one of the origin's
// vhosts. An IP address or localhost counts only if it is listed.
func (v VHosts) upstreamOf(host string) string {
	vhost := v.Of(host)
	host = urltext.BareHost(host)
	if vhost != lb.DefaultVHost || v.current().complete || host == "localhost" || !isHostName(host) || net.ParseIP(host) != nil {
		return vhost
	}
	return host
}

// Unlisted returns the vhost of an HTTP request if only the origin can know it, else "".
func (v VHosts) Unlisted(host, query string) string {
	if vhost := v.upstreamOf(cmp.Or(queryVHost(query), host)); v.Of(vhost) != vhost {
		return vhost
	}
	return ""
}

func isHostName(text string) bool {
	const maxLength = 253 // RFC 1035, section 2.3.4
	return text != "" && len(text) <= maxLength &&
		strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_") == ""
}

// Listed returns the configured vhosts, without the default one.
func (v VHosts) Listed() []string { return slices.Collect(maps.Values(v.current().byHost)) }

// Names returns the sorted names from which [NewVHosts] builds the same set.
func (v VHosts) Names() []string {
	list := v.current()
	names := slices.Sorted(maps.Values(list.byHost))
	if list.complete {
		return append(names, lb.DefaultVHost)
	}

	return names
}

// StreamOf returns the key that players get for a stream that an origin lists under a vhost and a
// path. ok is false if they cannot name it.
func (v VHosts) StreamOf(vhost, path string) (s lb.Stream, ok bool) {
	target, err := VHosts{}.Identify(Parts{Path: path})
	target.Stream.VHost = v.Of(vhost)

	return target.Stream, err == nil
}
