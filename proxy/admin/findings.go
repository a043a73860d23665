package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/kind"
)

// doctorAPI serves the findings of srsx doctor.
type doctorAPI struct {
	diagnose       func(ctx context.Context) []doctor.Finding
	balancer       lb.Balancer
	router         Router
	peers          *peers.Group
	names          *originNames
	heartbeatBlock func() string
	channels       Channels
	rules          ClientRules
}

func (a *doctorAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/doctor", do: a.examine, id: "runDoctor", data: diagnosis{}},
	}
}

const (
	noOrigin   = "no origin is registered"
	notReached = "is not reached from this peer"

	restartOrigin = "read its log and restart it; if SRS was full, raise its max_connections; or look for a firewall"
	checkGuards   = "read its log: can it reach its hooks, and do its rules allow the peers' addresses?"
)

// examine adds the findings about placement and origins to those of the agent.
func (a *doctorAPI) examine(r *http.Request) (object, error) {
	findings := a.diagnose(r.Context())
	err := a.balancer.Decisive()
	if err != nil {
		cause, do := causeOf(err)
		for i, f := range findings {
			if f.Code == doctor.NoQuorum && do != "" { // that check sees only the symptom
				findings[i].Do = do
			}
		}
		findings = append(findings, doctor.Finding{
			Check: "new streams", Code: doctor.NewStreams, Level: doctor.Bad, What: cause,
			Do: cmp.Or(do, "srsx members shows missing peers; placed streams continue"),
		})
	}
	origins := a.balancer.Origins()
	if err == nil || len(origins) > 0 { // a peer outside its cluster may not know the origins
		findings = append(findings, a.originFindings(origins)...)
	}
	if err == nil {
		findings = append(findings, a.moveFindings(origins)...)
	}
	findings = append(findings, channelFindings(r.Context(), a.channels)...)
	findings = append(findings, suspectFindings(a.balancer.SuspectStreams())...)
	findings = append(findings, renditionFindings(a.rules, a.balancer)...)
	body := object{"findings": append(findings, a.peerFindings(r.Context())...)}
	if err == nil && len(origins) == 0 {
		body["heartbeat"] = a.heartbeatBlock()
	}
	return jsonapi.WithData(body), nil
}

// causeOf splits an error of Decisive into its cause and, if it has one, its remedy.
func causeOf(err error) (cause, do string) {
	var known interface{ Remedy() string }
	if errors.As(err, &known) {
		do = known.Remedy()
	}
	return strings.TrimPrefix(err.Error(), lb.ErrUndecided.Error()+": "), do
}

// originFindings only warns about missing origins: scripts run doctor before the first one starts.
func (a *doctorAPI) originFindings(origins []lb.OriginStatus) (findings []doctor.Finding) {
	if len(origins) == 0 {
		oneLine := strings.Join(strings.Fields(a.heartbeatBlock()), " ")
		return []doctor.Finding{{Check: "origins", Code: doctor.Origins, Level: doctor.Warn, What: noOrigin, Do: "add to srs.conf: " + oneLine}}
	}
	ejected := a.router.Ejected()
	verdicts := a.router.Health().Verdicts(lb.Stream{})
	for _, o := range origins {
		f := doctor.Finding{Check: "origin " + string(o.ID), Code: doctor.Origin, Level: doctor.Warn}
		f.What, f.Do = obstacleOf(o, a.names)
		if o.WhyDown.Text != "" {
			f.What += ": " + o.WhyDown.Text
		}

		failure := downCode(o.WhyDown)
		isEjected := slices.Contains(ejected, o.ID)
		verdict := verdictOn(o.ID, verdicts)
		switch {
		case failure == DownForSilence:
			f.Level = doctor.Bad
			f.Do = restartOrigin
		case failure == DownForTLS:
			f.Level = doctor.Bad
			f.Do = "compare its certificate and its TLS ports with -upstream, -upstream-ca and the section origins"
		case o.State == lb.Down && isEjected:
			f.Level = doctor.Bad
		case o.State != lb.Down && verdict.Trouble != health.None && verdict.Trouble != health.Unreachable:
			f.Level = doctor.Bad
			f.What = "does not serve: " + verdict.Describe(verdict.Port)
			f.Do = restartOrigin
			if verdict.Trouble == health.Refusing {
				f.Do = checkGuards
			}
		case isEjected:
			f.Level = doctor.Bad
			f.What = notReached
			f.Do = "look for a firewall between the two; srsx origin inspect " + a.names.argumentFor(o.Origin) + " shows its ports"
		}
		if f.What != "" {
			f.What = o.Name() + " " + f.What
			findings = append(findings, f)
		}
	}
	usable := len(origins) - len(findings)
	all := doctor.Finding{Check: "origins", Code: doctor.Origins, Level: doctor.OK, What: fmt.Sprintf("%d of %d take new streams", usable, len(origins))}
	if usable == 0 {
		all.Level = doctor.Warn
		all.Do = "srsx origin list"
	}
	return append(findings, all)
}

// verdictOn returns the gravest verdict on an origin, or the zero value.
func verdictOn(id lb.OriginID, verdicts []health.Verdict) health.Verdict {
	if i := slices.IndexFunc(verdicts, func(v health.Verdict) bool { return v.Origin == id }); i >= 0 {
		return verdicts[i]
	}

	return health.Verdict{}
}

// refusalFindings names the origins that have refused encoders, and accepted none. Wrong keys look the same, so that
// is only advice.
func (s *Server) refusalFindings() (findings []doctor.Finding) {
	refused := s.config.Sessions.Health().Refusals()
	for _, o := range s.config.Balancer.Origins() {
		if count := refused[o.ID]; count > 0 && o.Streams <= count { // further streams are another peer's
			what := fmt.Sprintf("%s is not known to have accepted an encoder; streams refused: %d", o.Name(), count)
			f := doctor.Warning("refusals by "+o.Name(), what, "unless their keys are wrong, "+checkGuards)
			f.Past = true
			findings = append(findings, f)
		}
	}

	return findings
}

// moveFindings reports what keeps streams from moving.
func (a *doctorAPI) moveFindings(origins []lb.OriginStatus) (findings []doctor.Finding) {
	for _, o := range origins {
		if o.State == lb.Draining && o.Evacuating && o.Streams > 0 {
			findings = append(findings, doctor.Finding{
				Check: "drain", Level: doctor.Warn, What: fmt.Sprintf("%s is not empty yet; streams left: %d", o.Name(), o.Streams),
				Do: "srsx plan drain " + a.names.argumentFor(o.Origin) + " shows which of them cannot move",
			})
		}
	}
	return findings
}

// suspectFindings names the streams that seem to crash origins.
func suspectFindings(suspects []lb.SuspectStream) (findings []doctor.Finding) {
	for _, s := range suspects {
		findings = append(findings, doctor.Finding{
			Check: "suspect streams", Level: doctor.Warn,
			What: fmt.Sprintf("%s seems to crash origins: %s", s.Stream.Short(), s.Reason()),
			Do:   "read the logs of those origins and restart them; to release the stream: srsx placement forget " + ShellWord(s.Stream.Short()),
		})
	}

	return findings
}

// peerFindings are only warnings: an unauthenticated caller must not make doctor fail.
func (a *doctorAPI) peerFindings(ctx context.Context) []doctor.Finding {
	problems := a.peers.Problems(ctx)
	var findings []doctor.Finding
	seen := make(map[doctor.Finding]bool) // several peers may have the same
	for _, f := range problems.Findings {
		if !seen[f] {
			findings = append(findings, f)
		}
		seen[f] = true
	}
	for _, r := range problems.Refused {
		findings = append(findings, doctor.Finding{Check: "registration", Level: doctor.Warn, What: r.String(), Do: r.Remedy})
	}
	return findings
}

// obstacleOf returns why an origin takes no new stream, and the remedy. Both are empty if it does.
func obstacleOf(o lb.OriginStatus, names *originNames) (cause, do string) {
	switch {
	case o.State == lb.Down:
		return "is down", "start it at " + o.IP + " and check its ports, or if it is gone for good: srsx origin remove " + names.argumentFor(o.Origin)
	case o.State == lb.Draining:
		return "is draining", "srsx origin ready " + names.argumentFor(o.Origin)
	case o.Weight == 0:
		return "has weight 0", fmt.Sprintf("srsx origin weight %s %d", names.argumentFor(o.Origin), lb.DefaultWeight)
	case o.MaxStreams > 0 && o.Streams >= int(o.MaxStreams):
		return "is full", "add an origin, or raise max_streams in the configuration file"
	default:
		return "", ""
	}
}

// discoveryFindings reports what hides an origin's own streams. Only the leader has any.
func discoveryFindings(statuses map[lb.OriginID]discovery.Status, names *originNames) (findings []doctor.Finding) {
	for _, id := range slices.Sorted(maps.Keys(statuses)) {
		warn := func(what, do string) {
			findings = append(findings, doctor.Finding{Check: "found streams", Level: doctor.Warn, What: names.of(id) + " " + what, Do: do})
		}
		err := statuses[id].Err
		switch {
		case errors.Is(err, kind.ErrUnauthorized):
			warn("does not list its own streams: "+err.Error(), "correct api_auth if its entry under origins has one, or else set -origin-api-auth")
		case errors.Is(err, kind.ErrTooLarge):
			warn("does not list its own streams: "+err.Error(), "check what answers at its API address")
		case errors.Is(err, lb.ErrLimit):
			warn("has streams of its own beyond the limit of placements", "raise limits.placements in the configuration file")
		}
		if shadowed := statuses[id].Shadowed; len(shadowed) > 0 {
			warn("also has a publisher of "+firstFew(shortNames(shadowed))+", which players get from another origin",
				"unless it is meant as a standby, stop or rename one of the two")
		}
	}
	return findings
}

// settingFindings names the settings that players have found missing at origins.
func settingFindings(lacks []advice.Lack, names *originNames) (findings []doctor.Finding) {
	for _, lack := range lacks {
		what := fmt.Sprintf("%s has refused a player of %s, although it has the stream", names.of(lack.Origin), lack.Format)
		findings = append(findings, doctor.Finding{Check: "settings", Level: doctor.Warn, What: what, Do: lack.Setting})
	}
	return findings
}
