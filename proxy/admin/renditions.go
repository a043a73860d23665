package admin

import (
	"fmt"
	"math"
	"net/http"
	"slices"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/jsonapi"
)

// A lock holds for one name. A transcoder publishes the same pictures under other names, which stay open.

// renditionWarning describes at least one open stream. It is advice, because cam_2 need not be a rendition of cam.
func renditionWarning(of string, open []string) doctor.Finding {
	slices.Sort(open)

	return doctor.Warning("renditions",
		fmt.Sprintf("viewers need no key for what may be a rendition of %s: %s", of, firstFew(open)),
		"lock each rendition by a rule, or by srsx key create -play "+ShellWord(open[0])).WithCode(doctor.Setup)
}

// renditionFindings warns of the live, open renditions of all locked streams. rules may be nil.
func renditionFindings(rules ClientRules, placed lb.Balancer) []doctor.Finding {
	if rules == nil {
		return nil
	}

	view := rules.View()

	var open []string
	for p := range placed.Placements() {
		if p.Publishing && len(view.LockedSourcesOf(p.Stream)) > 0 {
			open = append(open, p.Stream.Short())
		}
	}

	if len(open) == 0 {
		return nil
	}

	return []doctor.Finding{renditionWarning("a locked stream", open)}
}

// warnOfOpenRenditions is for a key to play. It names only streams in the caller's scope.
func (l lockReach) warnOfOpenRenditions(r *http.Request, placed lb.Balancer) {
	if l.key.Publish {
		return
	}

	// A site may create a key for each guest, so this reads only the streams that start with the name.
	var open []string
	related, _ := placed.List(lb.ListQuery{Prefix: l.key.Stream.String(), Count: math.MaxInt32})
	for _, p := range related {
		isRendition := p.Publishing && slices.Contains(l.after.LockedSourcesOf(p.Stream), l.key.Stream)
		if isRendition && checkScope(r, p.Stream.Short()) == nil {
			open = append(open, p.Stream.Short())
		}
	}

	if len(open) > 0 {
		warning := renditionWarning(l.key.Stream.Short(), open)
		jsonapi.Warn(r, warning.What+"; "+warning.Do)
	}
}
