package operator

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
)

const (
	// screenLines leaves two of a terminal's 24 lines for the error and the prompt.
	screenLines = 22
	// maxSentence is the characters of a problem or its remedy that status shows, so that the first one always fits.
	maxSentence = 240
)

// text returns the status for people, in lines of up to width columns.
func (s *status) text(width int) string {
	line := func(label, value string) string {
		return labelled(fmt.Sprintf("%-10s", label), text.Snip(value, maxSentence, "..."), width)
	}

	var screen strings.Builder
	screen.WriteString(s.headline() + "\n\n")
	for _, fact := range s.facts() {
		screen.WriteString(line(fact[0], fact[1]))
	}

	if len(s.Problems) > 0 {
		screen.WriteString("\n")
	}

	for i, p := range s.Problems {
		problem := line(string(p.Level), describeFinding(p)) + line("  next:", p.Do)
		if i > 0 && strings.Count(screen.String()+problem, "\n") >= screenLines {
			fmt.Fprintf(&screen, "and %d more: srsx doctor lists them\n", len(s.Problems)-i)
			break
		}

		screen.WriteString(problem)
	}

	return screen.String()
}

func (s *status) headline() string {
	switch s.Level {
	case doctor.OK:
		if len(s.Unknown) > 0 {
			return "No problem was found, but some parts are unknown."
		}

		return "Everything is fine."
	case doctor.Bad:
		return "Something is broken: " + plural(len(s.Problems), "problem") + "."
	default:
		return "Something needs attention: " + plural(len(s.Problems), "problem") + "."
	}
}

// facts returns a label and a text for each part.
func (s *status) facts() [][2]string {
	facts := [][2]string{
		{"peers", s.describePeers()},
		{"origins", s.describeStates("origins", s.Origins)},
		{"edges", s.describeStates("edges", s.Edges)},
		{"streams", s.describeStreams()},
		{"viewers", s.describeViewers()},
		{"clients", s.describeClients()},
		{"room", s.describeRoom()},
	}

	if s.isLoneEdge {
		facts = [][2]string{
			{"edge", s.Peers.Leader + ", alone; for the whole cluster, ask its upstream"},
			{"upstreams", s.describeStates("origins", s.Origins)},
			{"streams", s.describeStreams()},
			{"viewers", s.describeViewers()},
			{"clients", s.describeClients()},
			{"room", cmp.Or(s.describeEdgeRoom(), unknown)},
		}
	} else if room := s.describeEdgeRoom(); room != "" {
		facts = append(facts, [2]string{"", room})
	}

	var subjects []string
	for _, f := range s.Advice {
		if !slices.Contains(subjects, f.Check) {
			subjects = append(subjects, f.Check)
		}
	}

	if len(subjects) > 0 {
		facts = append(facts, [2]string{"setup", "srsx doctor has advice on: " + strings.Join(subjects, ", ")})
	}

	return facts
}

func (s *status) describePeers() string {
	alive := fmt.Sprintf("%d of %d alive", s.Peers.Alive, s.Peers.Total)
	if s.Peers.Alone {
		return alive + "; this peer works alone"
	}

	if s.Peers.Leader == "" {
		return alive + "; there is no leader"
	}

	return alive + "; the leader is " + s.Peers.Leader
}

func (s *status) describeStates(part string, counts *stateCounts) string {
	if counts == nil {
		return unknown + ": " + s.Unknown[part]
	}
	if counts.Total == 0 {
		return "none"
	}

	states := []string{fmt.Sprintf("%d of %d up", counts.States["up"], counts.Total)}
	for _, state := range slices.Sorted(maps.Keys(counts.States)) {
		if state != "up" {
			states = append(states, fmt.Sprintf("%d %s", counts.States[state], state))
		}
	}

	return strings.Join(states, ", ")
}

func (s *status) describeStreams() string {
	if s.Streams == nil {
		return unknown + ": " + s.Unknown["streams"]
	}

	return fmt.Sprintf("%d live, %d in trouble", s.Streams.Live, s.Streams.Trouble)
}

func (s *status) describeViewers() string {
	if s.Viewers == nil {
		return unknown
	}

	return fmt.Sprintf("%d watching, %d falling behind", s.Viewers.Total, s.Viewers.Behind)
}

func (s *status) describeClients() string {
	c := s.Clients
	if c == nil {
		return unknown + ": " + s.Unknown["clients"]
	}

	return fmt.Sprintf("%d served; in the last minute %d refused, %d cut, %d kept waiting", c.Served, c.Refused, c.Cut, c.Waiting)
}

// describeRoom describes the fullest pool.
func (s *status) describeRoom() string {
	if s.Peers.Leader == "" {
		return unknown + " without a leader"
	}
	if len(s.Room) == 0 {
		return unknown + ": " + cmp.Or(s.Unknown["room"], "no load is measured yet")
	}

	pool := slices.MaxFunc(s.Room, func(a, b lb.Pool) int { return cmp.Compare(a.Fullness, b.Fullness) })
	where := "at the origins"
	if pool.Name != lb.AllOrigins {
		where = "in the pool " + pool.Name
	}

	if pool.Origins == 0 {
		return "none " + where
	}
	if all := s.Room[0]; s.fullOrigins >= all.Origins {
		return "none at the origins: each has reached a limit"
	}
	if pool.Tightest == "" {
		return unknown + ": the origins have no known limit; see srsx capacity"
	}

	spare := "no spare origin"
	if pool.CanLoseOrigin {
		spare = "enough to lose one origin"
	}

	left := fmt.Sprintf("%s left %s (%s)", percentLeft(pool.Fullness), where, pool.Tightest)
	if s.fullOrigins > 0 { // the viewers of its streams cannot use the room of the others
		left += ", but none at " + plural(s.fullOrigins, "origin")
	}

	return left + "; " + spare
}

func (s *status) describeEdgeRoom() string {
	if s.EdgeFullness == nil {
		return ""
	}
	if s.Edges.Total == 1 {
		return percentLeft(*s.EdgeFullness) + " left at the edge"
	}

	return percentLeft(*s.EdgeFullness) + " left at the edges, on average"
}

func percentLeft(fullness float64) string { return fmt.Sprintf("%.0f%%", 100*max(1-fullness, 0)) }
