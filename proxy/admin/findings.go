package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
)

const (
	noOrigin   = "no origin is registered"
	notReached = "is not reached from this peer"
)

// examine adds the findings about placement and origins to those of the agent.
func (s *Server) examine(r *http.Request) (object, error) {
	findings := s.config.Diagnose(r.Context())
	err := s.config.Balancer.Decisive()
	if err != nil {
		cause, do := causeOf(err)
		for i, f := range findings {
			if f.Check == "quorum" && f.Level == doctor.Bad && do != "" { // that check sees only the symptom
				findings[i].Do = do
			}
		}
		findings = append(findings, doctor.Finding{
			Check: "new streams", Level: doctor.Bad, What: cause, Do: cmp.Or(do, "srsx members shows missing peers; placed streams continue"),
		})
	}
	origins := s.config.Balancer.Origins()
	if err == nil || len(origins) > 0 { // a peer outside its cluster may not know the origins
		findings = append(findings, s.originFindings(origins)...)
	}
	if err == nil {
		findings = append(findings, s.moveFindings(origins)...)
	}
	body := object{"findings": append(findings, s.peerFindings(r.Context())...)}
	if err == nil && len(origins) == 0 {
		body["heartbeat"] = s.HeartbeatBlock()
	}
	return withData(body), nil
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
func (s *Server) originFindings(origins []lb.OriginStatus) (findings []doctor.Finding) {
	if len(origins) == 0 {
		oneLine := strings.Join(strings.Fields(s.HeartbeatBlock()), " ")
		return []doctor.Finding{{Check: "origins", Level: doctor.Warn, What: noOrigin, Do: "add to srs.conf: " + oneLine}}
	}
	ejected := s.config.Sessions.Ejected()
	for _, o := range origins {
		f := doctor.Finding{Check: "origin " + string(o.ID), Level: doctor.Warn}
		f.What, f.Do = s.obstacleOf(o)
		if slices.Contains(ejected, o.ID) {
			f.Level = doctor.Bad
			if o.State != lb.Down {
				f.What = notReached
				f.Do = "look for a firewall between the two; srsx origin inspect " + s.argumentFor(o.Origin) + " shows its ports"
			}
		}
		if f.What != "" {
			f.What = o.Name() + " " + f.What
			findings = append(findings, f)
		}
	}
	usable := len(origins) - len(findings)
	all := doctor.Finding{Check: "origins", Level: doctor.OK, What: fmt.Sprintf("%d of %d take new streams", usable, len(origins))}
	if usable == 0 {
		all.Level = doctor.Warn
		all.Do = "srsx origin list"
	}
	return append(findings, all)
}

// obstacleOf returns why an origin takes no new stream, and the remedy. Both are empty if it does.
func (s *Server) obstacleOf(o lb.OriginStatus) (cause, do string) {
	switch {
	case o.State == lb.Down:
		return "is down", "start it at " + o.IP + ", or if it is gone for good: srsx origin remove " + s.argumentFor(o.Origin)
	case o.State == lb.Draining:
		return "is draining", "srsx origin ready " + s.argumentFor(o.Origin)
	case o.Weight == 0:
		return "has weight 0", fmt.Sprintf("srsx origin weight %s %d", s.argumentFor(o.Origin), lb.DefaultWeight)
	case o.MaxStreams > 0 && o.Streams >= int(o.MaxStreams):
		return "is full", "add an origin, or raise max_streams in the configuration file"
	default:
		return "", ""
	}
}

var shellWord = regexp.MustCompile(`^[\pL\pN][\pL\pN_.:-]*$`)

// argumentFor names exactly this origin in a command that an operator may paste into a shell.
func (s *Server) argumentFor(o lb.Origin) string {
	name := o.Name()
	if id, _ := s.resolveOrigin(name); id != o.ID {
		name = string(o.ID)
	}
	if shellWord.MatchString(name) {
		return name
	}
	return "'" + strings.ReplaceAll(name, "'", `'\''`) + "'"
}

// HeartbeatBlock returns the section of srs.conf that registers an origin at this peer. It never
// contains a token.
func (s *Server) HeartbeatBlock() string {
	url := s.config.URL + registerPath
	note := ""
	if !s.rules.Load().RegistrationIsOpen() {
		url = url + "/TOKEN"
		note = "# Replace TOKEN with the register token.\n"
	}
	return `heartbeat {
    enabled   on;
    interval  9;
    url       ` + url + `;
    device_id origin-1;
    ports     on;
    summaries on;
}
` + note
}
