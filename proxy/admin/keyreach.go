package admin

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

// lockReach finds where the locks of a new key's stream and of other streams overlap. A lock holds for every address
// that an origin may read as its stream, so that of live/anna also closes /club/live/anna.flv.
type lockReach struct {
	rules         ClientRules
	site          Site
	key           streamkey.Key
	before, after access.View
}

// warnOfOtherLocks warns if the lock of another stream refuses the key.
func (l lockReach) warnOfOtherLocks(r *http.Request) {
	var protocols []string
	other := "another stream"

	for _, address := range l.site.Addresses(l.key.Stream, l.key.Publish, "") {
		owners := slices.DeleteFunc(l.locksOn(l.after, address), func(owner lb.Stream) bool { return owner == l.key.Stream })
		if len(owners) == 0 {
			continue
		}

		protocols = append(protocols, strings.ToUpper(address.Kind))
		if !owners[0].IsZero() && checkScope(r, owners[0].Short()) == nil {
			other = owners[0].Short()
		}
	}

	if len(protocols) > 0 {
		jsonapi.Warn(r, fmt.Sprintf("this key cannot work by %s: an origin may read the address as %s, which is locked too; give one of them another name",
			strings.Join(protocols, ", "), other))
	}
}

// warnOfClosedStreams warns of the other live streams that a first key closes. It names only those in the caller's scope.
func (l lockReach) warnOfClosedStreams(r *http.Request, placed lb.Balancer) {
	const maxNamed = 20

	if _, wasLocked := l.before.Keys.Lock(l.key.Stream, l.key.Publish); wasLocked {
		return
	}

	named := 0
	unnamed := 0
	placements, _ := placed.List(lb.ListQuery{Count: math.MaxInt32})
	for _, p := range placements {
		if !p.Publishing || !l.mayClose(p.Stream) {
			continue
		}

		protocols := l.closedProtocols(p.Stream)
		if len(protocols) == 0 {
			continue
		}
		if named == maxNamed || checkScope(r, p.Stream.Short()) != nil {
			unnamed++
			continue
		}

		named++
		jsonapi.Warn(r, fmt.Sprintf("this key also closes %s by %s: an origin may read its address as %s; rename the closed stream",
			p.Stream.Short(), strings.Join(protocols, ", "), l.key.Stream.Short()))
	}

	if unnamed > 0 {
		jsonapi.Warn(r, fmt.Sprintf("this key also closes live streams that are not named here: %d", unnamed))
	}
}

// mayClose spares most streams the reading of their addresses. Only the very first lock closes unrelated names.
func (l lockReach) mayClose(s lb.Stream) bool {
	s = identify.Canonical(s)
	stem, _, _ := strings.Cut(l.key.Stream.Name, ".")
	isRelated := strings.Contains(s.App, stem) || strings.Contains(s.Name, stem)

	return s != l.key.Stream && (isRelated || !l.before.Keys.HasLocks(l.key.Publish))
}

// closedProtocols returns those by which a stream's clients now meet a further lock.
func (l lockReach) closedProtocols(s lb.Stream) (protocols []string) {
	for _, address := range l.site.Addresses(s, l.key.Publish, "") {
		if len(l.locksOn(l.after, address)) > len(l.locksOn(l.before, address)) {
			protocols = append(protocols, strings.ToUpper(address.Kind))
		}
	}

	return protocols
}

func (l lockReach) locksOn(view access.View, address client.Address) []lb.Stream {
	request, err := l.rules.RequestOf(address.URL, l.key.Publish)
	if err != nil { // it is refused with or without locks
		return nil
	}

	return view.LocksOn(request)
}
