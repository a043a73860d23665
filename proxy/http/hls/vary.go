package hls

import (
	"maps"
	"net/http"
	"slices"
	"strings"

	"srsx/proxy/http/hls/fetch"
	"srsx/proxy/http/hls/link"
)

// selection returns the values of some fields. It is "" if there are none.
func selection(h http.Header, names []string) string {
	var fields []string
	for _, name := range names {
		if len(h[name]) > 0 {
			fields = append(fields, name+": "+strings.Join(h[name], ", "))
		}
	}
	return strings.Join(fields, link.Separator)
}

// lookUpVariant is lookUp for a file that may depend on the viewer's header. The first response names
// the fields. Viewers that differ from its request share the response to their own values.
func (r *request) lookUpVariant() lookup {
	found := r.lookUp()
	if found.err != nil || len(found.vary) == 0 {
		return found
	}

	own := selection(r.Header, found.vary)
	if slices.Contains(found.vary, "*") { // a playlist cannot bypass the cache
		own += r.Client.String()
	}
	if own == found.selection {
		return found
	}

	found.item.Release()
	header := make(http.Header)
	for _, name := range found.vary {
		if values := r.Header[name]; len(values) > 0 && mayForward(name) {
			header[name] = slices.Clone(values)
		}
	}

	r.resource = r.resource.withHeader(header, "vary "+string(new(fetch.Digest(own))[:]))
	return r.lookUp()
}

// mayForward keeps from a shared fetch the fields that would change its range, or that a viewer could forge.
func mayForward(name string) bool {
	isForwarded := namesClient(name) || strings.HasPrefix(name, "X-Forwarded-") || strings.HasPrefix(name, "X-Srsx-")
	isOfConnection := slices.Contains([]string{"Connection", "Keep-Alive", "Te", "Upgrade"}, name)
	return !isForwarded && !isOfConnection && name != "Range" && !strings.HasPrefix(name, "If-")
}

// namesClient reports whether a field gives upstream the viewer's address.
func namesClient(name string) bool {
	return name == "Forwarded" || name == "X-Forwarded-For" || name == "X-Real-Ip"
}

// withHeader returns the file as upstream sends it for more request fields. variant names it in the cache.
func (r *resource) withHeader(more http.Header, variant string) *resource {
	res := *r
	res.header = make(http.Header)
	maps.Copy(res.header, r.header)
	maps.Copy(res.header, more)
	res.login = res.header.Get("Authorization")
	res.variant += link.Separator + variant
	res.key += link.Separator + variant
	return &res
}
