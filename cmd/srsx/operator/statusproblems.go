package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/doctor"
)

// findProblems returns what is wrong now, the worst first, and doctor's advice on the setup.
func (src *statusSources) findProblems(s *status) (problems, advice []doctor.Finding) {
	own := slices.Concat(clientProblems(s), src.peerProblems(s), originProblems(s), src.streamProblems(s), src.channelProblems(), src.failedRequests())
	problems = append([]doctor.Finding{}, own...)
	advice = []doctor.Finding{}

	for _, f := range src.doctor.data.Findings {
		if f.Level == doctor.OK || f.Level == doctor.Unknown || repeats(f, own, s.Peers.Silent) {
			continue
		}

		f.Do = cmp.Or(f.Do, "srsx doctor")
		if f.Past || isAdvice(f) {
			advice = append(advice, f)
		} else {
			problems = append(problems, f)
		}
	}

	rank := map[doctor.Level]int{doctor.Bad: 0, doctor.Warn: 1}
	slices.SortStableFunc(problems, func(a, b doctor.Finding) int { return cmp.Compare(rank[a.Level], rank[b.Level]) })

	return problems, advice
}

// repeats reports whether a finding of doctor only says again what status has found itself.
func repeats(f doctor.Finding, own []doctor.Finding, silent []string) bool {
	if f.Code == doctor.PortClosed {
		return slices.Contains(silent, f.Peer)
	}

	if f.Code == doctor.NoQuorum {
		f.Code = doctor.NewStreams
	}

	return f.Code != "" && slices.ContainsFunc(own, func(o doctor.Finding) bool { return o.Code == f.Code })
}

// isAdvice reports whether a finding is about the setup of a host. It stays for months, and would hide what is new.
func isAdvice(f doctor.Finding) bool {
	return f.Code == doctor.Setup && f.Level == doctor.Warn
}

// clientProblems judges by what clients get. The other problems explain that, or warn before a client comes.
func clientProblems(s *status) []doctor.Finding {
	if s.Clients == nil || s.Clients.Reason == "" {
		return nil
	}

	problem := doctor.Warning("clients", s.Clients.Text, s.Clients.Do).WithCode(doctor.Clients)
	if s.Clients.Bad {
		problem.Level = doctor.Bad
	}

	return []doctor.Finding{problem}
}

func (src *statusSources) peerProblems(s *status) (problems []doctor.Finding) {
	if leader := src.leader.data; leader.Alone {
		what := "only those of this peer's encoders start, and changes wait: " + leader.Undecided
		problems = append(problems, doctor.Warning("new streams", what, cmp.Or(leader.Do, "srsx doctor")).WithCode(doctor.NewStreams))
	} else if leader.Undecided != "" {
		problems = append(problems, doctor.Finding{
			Check: "new streams", Code: doctor.NewStreams, Level: doctor.Bad,
			What: "none can start: " + leader.Undecided, Do: cmp.Or(leader.Do, "srsx doctor"),
		})
	}

	silent := slices.Concat(s.Peers.Silent, src.health.data.Silent) // with the edges
	slices.Sort(silent)
	if len(silent) > 0 {
		what := "no answer from " + nameFew(slices.Compact(silent)) + ", whose clients are not counted"
		problems = append(problems, doctor.Warning("peers", what, "check that srsx runs there; srsx doctor tests the ports"))
	}

	return problems
}

func originProblems(s *status) []doctor.Finding {
	if s.Origins == nil || (s.Peers.Leader == "" && !s.Peers.Alone) { // a peer outside its cluster may not know the origins
		return nil
	}

	if s.Origins.Total == 0 {
		return []doctor.Finding{doctor.Warning("origins", "no origin is registered", "srsx origin list prints the lines to add to srs.conf").WithCode(doctor.Origins)}
	}

	if s.Origins.States["up"] == 0 {
		return []doctor.Finding{{Check: "origins", Code: doctor.Origins, Level: doctor.Bad, What: "none is up, so no new stream can start", Do: "srsx origin list"}}
	}

	return nil
}

// streamProblems makes one problem of all streams in trouble, which the list has first.
func (src *statusSources) streamProblems(s *status) []doctor.Finding {
	if s.Streams == nil || s.Streams.Trouble == 0 {
		return nil
	}

	first := src.health.data.Streams[0]
	what := fmt.Sprintf("%s is in trouble (%s)", first.Display, first.Verdict)
	do := "srsx stream inspect " + admin.ShellWord(first.Display)
	if s.Streams.Trouble > 1 {
		what += fmt.Sprintf(", and %d more", s.Streams.Trouble-1)
		do = "srsx stream health -trouble"
	}

	return []doctor.Finding{doctor.Warning("streams", what, do).WithCode(doctor.Streams)}
}

// channelProblems makes one problem of all channels that have lost their first input. Doctor reports those off air.
func (src *statusSources) channelProblems() []doctor.Finding {
	var failed []client.Channel
	for _, c := range src.channels.data.Channels {
		if c.State == client.ChannelOnAir && c.Input != c.Pinned && len(c.Inputs) > 0 && c.Inputs[0].Name != c.Input {
			failed = append(failed, c)
		}
	}

	if len(failed) == 0 {
		return nil
	}

	first := failed[0]
	what := fmt.Sprintf("%s plays %s instead of %s", first.Display, first.Input, first.Inputs[0].Name)
	if len(failed) == 1 {
		return []doctor.Finding{doctor.Warning("backups", what, "srsx channel inspect "+admin.ShellWord(first.Display))}
	}

	return []doctor.Finding{doctor.Warning("backups", fmt.Sprintf("%s, and %d more play a backup", what, len(failed)-1), "srsx channel list")}
}

// failedRequests keeps status from calling fine what it has not seen.
func (src *statusSources) failedRequests() (problems []doctor.Finding) {
	check := func(commandLine string, err error) {
		if err != nil {
			problems = append(problems, doctor.Warning("not checked", err.Error(), commandLine))
		}
	}

	check("srsx doctor", src.doctor.err)
	check("srsx origin list", src.origins.err)
	check("srsx capacity -edges", src.edges.err)
	check("srsx channel list", src.channels.err)
	check("srsx stream health", src.health.err)
	if src.leader.data.Undecided == "" { // only a leader knows the loads
		check("srsx capacity", src.capacity.err)
	}

	return problems
}

// nameFew lists the first names, and counts the others.
func nameFew(names []string) string {
	const few = 3
	if len(names) <= few {
		return strings.Join(names, ", ")
	}

	return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
}
