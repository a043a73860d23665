package access

import (
	"slices"
	"strings"

	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/detect"
)

// A hook may accept a token only once, and one edge cannot check the links of another. So the consent of the hooks
// to an HLS viewer of an edge is a visit, in which the viewer's parameters stand for the signature. It holds for one show.

// NoteConsent notes that the hooks have admitted a client.
func (g *Guard) NoteConsent(r proxy.Request, to show.ID) {
	reconnect := g.policy.Load().reconnect
	isAtEdge := r.Shared || r.AtEdge != nil
	if r.Kind.IsPolled() && isAtEdge && reconnect > 0 {
		g.visits.begin(hookVisitOf(r, to), reconnect)
	}
}

// HasConsent reports whether the hooks have admitted a viewer at the edge that it has left. It waits a second at most.
func (g *Guard) HasConsent(r proxy.Request, to show.ID) bool {
	return r.Returns && g.hasVisit(hookVisitOf(r, to))
}

func hookVisitOf(r proxy.Request, to show.ID) visit {
	return visitOf(r, "hook"+string(to)+" "+ownQuery(r.Query)+r.Authorization)
}

func ownQuery(query string) string {
	return strings.Join(slices.DeleteFunc(strings.Split(query, "&"), isAddedByPlaylist), "&")
}

func isAddedByPlaylist(pair string) bool {
	if detect.Any().Sessions.IsCheck(pair) {
		return true
	}

	return slices.ContainsFunc([]string{"srsx", "hls_ctx=", "_HLS_"}, func(prefix string) bool { return strings.HasPrefix(pair, prefix) })
}
