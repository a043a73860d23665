package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/health"
)

type candidateView struct {
	lb.Candidate

	OriginName string `json:"origin_name"`        // the origin's name for people
	Drawback   string `json:"drawback,omitempty"` // why it comes after others whatever its score, for people
}

// explain says why a stream is on its origin, or where it would go. It takes this peer's view: it skips ejected origins.
func (a *placementsAPI) explain(r *http.Request) (object, error) {
	protocol, ok := lb.ParseProtocol(cmp.Or(r.URL.Query().Get("protocol"), "rtmp"))
	if !ok {
		return nil, jsonapi.BadField("protocol", "is none of "+strings.Join(lb.AnyTrait.Names(), ", "))
	}
	want := lb.Want{Stream: streamOf(r), Protocol: protocol}
	_, want.Avoid = a.router.Health().Avoid(want.Stream, protocol)
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	e, err := a.balancer.Explain(ctx, want)
	if err != nil {
		return nil, fmt.Errorf("explain %s: %w", want.Stream.Short(), err)
	}
	candidates := make([]candidateView, len(e.Candidates))
	for i, c := range e.Candidates {
		if o, _ := a.balancer.Origin(c.Origin); o.State == lb.Up && slices.Contains(want.Avoid, o.ID) {
			verdict := verdictOn(o.ID, a.router.Health().Verdicts(want.Stream))
			c.Reason = verdict.Describe(verdict.Port)
		}
		candidates[i] = candidateView{c, a.names.of(c.Origin), drawbackOf(c)}
	}
	why, do := a.why(e, want)
	if e.Placed != nil {
		why += a.views.whyCopies(*e.Placed)
	}
	body := object{
		"stream": want.Stream.String(), "display": want.Stream.Short(), "protocol": protocol.String(), "rule": e.Rule, "pool": e.Pool,
		"candidates": candidates, "placed": nil, "summary": want.Stream.Short() + " " + why + ".", "do": do,
	}
	if p := e.Placed; p != nil {
		body["placed"] = a.views.placement(*p, a.names.of, a.peers.UsageOf(r.Context(), want.Stream))
	}
	return jsonapi.WithData(body), nil
}

// why returns the rest of a sentence about the stream, and the next step if a session would fail.
func (a *placementsAPI) why(e lb.Explanation, want lb.Want) (why, do string) {
	if e.Placed == nil {
		return a.whyNext(e, want.Protocol)
	}
	o, _ := a.balancer.Origin(e.Placed.Origin)
	verdict := verdictOn(o.ID, a.router.Health().Verdicts(want.Stream))
	on := "is on " + a.names.of(e.Placed.Origin)
	switch {
	case o.State == lb.Down:
		why, do = a.whyNext(e, want.Protocol)
		return on + ", which is down; it " + why, do
	case len(o.Endpoints.Of(want.Protocol)) == 0:
		return on + ", which does not serve " + want.Protocol.String(), a.howToServe(e.Placed, want.Protocol)
	case slices.Contains(want.Avoid, o.ID) && verdict.Trouble == health.Unreachable:
		return on + ", which is not reached from this peer", "srsx doctor"
	case slices.Contains(want.Avoid, o.ID):
		return on + ", but " + verdict.Describe(verdict.Port), "srsx doctor"
	case e.Placed.Found():
		return on + " because it came to that origin without srsx; it cannot move", ""
	case o.State == lb.Draining && o.Evacuating:
		return on + ", which is draining and moves its streams away", ""
	case o.State == lb.Draining:
		return on + ", which is draining and keeps it until its sessions end", ""
	default:
		return on + " because " + a.whyPlaced(e, o.Origin), ""
	}
}

// whyPlaced reads the cause from the stream's history, which may no longer have it. The scores
// of that time are not stored.
func (a *placementsAPI) whyPlaced(e lb.Explanation, o lb.Origin) string {
	history := a.balancer.History(e.Stream)
	var cause lb.Event
	if i := slices.IndexFunc(history, func(past lb.Event) bool { return past.Generation == e.Placed.Generation }); i >= 0 {
		cause = history[i]
	}
	for _, past := range history {
		if past.Kind == lb.StreamPromoted && past.Generation == e.Placed.Generation {
			cause = past
		}
	}
	choice := "that was the least loaded origin that could take it"
	if isNearerThanOthers(o.ID, e.Candidates) {
		choice = "that was the least loaded near origin that could take it"
	}
	if slices.Contains(o.Labels, e.Pool) {
		choice += inPool(e.Pool) + " (rule " + e.Rule + ")"
	}
	switch {
	case cause.Kind == lb.StreamPromoted && !isPlannedMove(cause):
		return "that origin took over from " + a.names.of(cause.From) + " (" + cause.Reason + ")"
	case e.Rebalanced && isPlannedMove(cause):
		return "a rebalance moved it there from " + a.names.of(cause.From)
	case cause.Kind == lb.StreamMoved, isPlannedMove(cause):
		return "an operator moved it there from " + a.names.of(cause.From)
	case cause.Kind == lb.StreamReplaced:
		return choice + " when " + a.names.of(cause.From) + " went down"
	case len(e.Candidates) == 1:
		return "that is the only origin"
	case cause.Kind == lb.StreamPlaced:
		return choice + " when the stream started"
	default:
		return "a stream keeps its origin while it is in use; this peer no longer has the first reason"
	}
}

// whyNext describes what a new placement would do.
func (a *placementsAPI) whyNext(e lb.Explanation, protocol lb.Protocol) (why, do string) {
	if err := a.router.Decisive(); err != nil {
		why, do = causeOf(err)
		return "cannot be placed: " + why, cmp.Or(do, "srsx doctor")
	}
	if key := a.reachedLimit(e.Stream); key != "" && e.Placed == nil {
		return "cannot be placed: the limit of placements is reached", "raise " + key + " in the configuration file"
	}
	eligible := slices.DeleteFunc(slices.Clone(e.Candidates), func(c lb.Candidate) bool { return c.Reason != "" })
	chosen := slices.IndexFunc(eligible, func(c lb.Candidate) bool { return c.Chosen })
	if chosen < 0 {
		why, do = a.whyNoOrigin(e, protocol)
		return "cannot be placed: " + why, do
	}
	why = "would go to " + a.names.of(eligible[chosen].Origin)
	if len(eligible) == 1 {
		return why + ", the only origin" + inPool(e.Pool) + " that can take it", ""
	}
	return why + ", " + amongEligible(eligible[chosen], eligible, e.Pool, a.names.of), ""
}

// reachedLimit returns the setting that allows no further placement, or "". It assumes that the
// leader has the same limits as this peer.
func (a *placementsAPI) reachedLimit(stream lb.Stream) string {
	count := func(prefix string) int {
		_, total := a.balancer.List(lb.ListQuery{Prefix: prefix})
		return total
	}
	vhost := url.PathEscape(stream.VHost) + "/"
	inVHost := count(vhost) - count(lb.DefaultVHost+"/"+vhost) // the prefix also matches an app of that name
	switch {
	case a.limits().Placements > 0 && count("") >= a.limits().Placements:
		return "limits.placements"
	case a.limits().PlacementsPerVHost > 0 && inVHost >= a.limits().PlacementsPerVHost:
		return "limits.placements_per_vhost"
	default:
		return ""
	}
}

// whyNoOrigin names the first requirement that no origin meets.
func (a *placementsAPI) whyNoOrigin(e lb.Explanation, protocol lb.Protocol) (why, do string) {
	left := a.balancer.Origins()
	none := func(meets func(lb.OriginStatus) bool) bool {
		left = slices.DeleteFunc(left, func(o lb.OriginStatus) bool { return !meets(o) })
		return len(left) == 0
	}
	switch {
	case len(left) == 0:
		return noOrigin, "srsx origin list shows what to add to srs.conf"
	case none(func(o lb.OriginStatus) bool { return e.Pool == "" || slices.Contains(o.Labels, e.Pool) }):
		return fmt.Sprintf("rule %s wants pool %s, and no origin has that label", e.Rule, e.Pool),
			"add the label under origins in the configuration file"
	case none(func(o lb.OriginStatus) bool { return len(o.Endpoints.Of(protocol)) > 0 }):
		return "no origin" + inPool(e.Pool) + " serves " + protocol.String(), a.howToServe(nil, protocol)
	}
	var causes []string
	for _, o := range left {
		cause, remedy := obstacleOf(o, a.names)
		causes = append(causes, o.Name()+" "+cmp.Or(cause, notReached))
		do = cmp.Or(do, remedy)
	}
	return firstFew(causes), cmp.Or(do, "srsx doctor")
}

func inPool(pool string) string {
	if pool == "" {
		return ""
	}
	return " in pool " + pool
}

// howToServe returns the next step for a protocol that an origin lacks. It suggests a move only if that would
// help. placed is nil for a stream without an origin.
func (a *placementsAPI) howToServe(placed *lb.Placement, protocol lb.Protocol) string {
	origins := a.balancer.Origins()
	if len(origins) == 1 && origins[0].Static && origins[0].ID == "dev" {
		return "the origin of -dev serves only RTMP, HTTP-FLV and HLS; add a real one, as docs/reference/origins.md shows"
	}

	serves := func(o lb.OriginStatus) bool { return o.State == lb.Up && len(o.Endpoints.Of(protocol)) > 0 }
	if placed == nil || placed.Found() || !slices.ContainsFunc(origins, serves) {
		return enableProtocol(protocol)
	}
	return enableProtocol(protocol) + ", or use srsx placement move"
}

func enableProtocol(p lb.Protocol) string {
	if !p.Has(lb.IsStandard) {
		return fmt.Sprintf("add %s: [PORT] to the entry of an origin that serves it; to play without that, use -role both", p)
	}

	section := [lb.ProtocolCount]string{lb.RTMP: "listen", lb.HTTP: "http_server", lb.API: "http_api", lb.SRT: "srt_server", lb.RTC: "rtc_server"}[p]
	return fmt.Sprintf("enable %s in srs.conf (a static origin needs its %s port in the configuration)", section, p)
}
