package continuity

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/proxy/origin/fingerprint"
)

// numbering maps the sequence numbers of a playlist's present run to those that players see. A
// run is what one origin writes until the stream moves or starts again. All viewers and all
// peers share it.
type numbering struct {
	Run    int              `json:"run"` // 0: the first, whose numbers stay as they are
	Origin fingerprint.Full `json:"origin"`
	Server lb.OriginID      `json:"server"` // of Origin; it stays when that restarts
	// Relayed is true if Origin is a peer. All peers use the same numbers.
	Relayed bool    `json:"relayed"`
	Show    show.ID `json:"show,omitempty"` // of all views; a new one starts a run

	Start  int `json:"start"`  // our number of the run's first segment
	Offset int `json:"offset"` // our numbers minus the origin's
	Next   int `json:"next"`   // our first unused number; 0: no playlist was seen

	// Discontinuity sequence numbers of the run's first segment, and of the last one seen.
	FirstDiscontinuity int `json:"first_discontinuity"`
	LastDiscontinuity  int `json:"last_discontinuity"`

	// FirstDuration is that of the run's first segment if a handoff has cut it, else 0.
	FirstDuration time.Duration `json:"first_duration,omitempty"`

	Former []formerRun `json:"former,omitempty"` // newest first

	Began    time.Time `json:"began,omitzero"`   // when the run was first listed; zero for run 0
	Marks    []int     `json:"marks,omitempty"`  // our numbers of the segments that get a discontinuity; see ladder.go
	IsBeside bool      `json:"beside,omitempty"` // it has taken the numbers of a [neighbour]
	Forecast forecast  `json:"forecast,omitzero"`
}

// maxFormer bounds the former runs and the moves of a record.
const maxFormer = 8

// formerRun is where an origin was left. It may still list those segments when the stream
// comes back, or when it has restarted.
type formerRun struct {
	Origin fingerprint.Full `json:"origin"`
	Server lb.OriginID      `json:"server"`
	Next   int              `json:"next"`           // in its own numbers
	Last   string           `json:"last,omitempty"` // name of the segment before Next, if it is known

	// As in [numbering].
	Start  int   `json:"start,omitempty"`
	Offset int   `json:"offset,omitempty"`
	Marks  []int `json:"marks,omitempty"`

	IsPlanned bool `json:"planned,omitempty"` // the origin was healthy, and the next run continues its media
	IsDated   bool `json:"dated,omitempty"`   // the names of its files have the time, so no later run uses them
}

// datedName matches Unix milliseconds, as in SRS's [timestamp], and a date with its time of day.
var datedName = regexp.MustCompile(`\d{13,}`)

// isOf reports whether a request is for the playlist's show, as far as that is known.
func (n *numbering) isOf(r Request) bool { return r.Show == "" || r.Show == n.Show }

// isAhead reports whether n knows more than other.
func (n *numbering) isAhead(other *numbering) bool {
	isOfEarlierShow := n.Show != other.Show && (n.Show == "" || n.Show.Precedes(other.Show))

	return !isOfEarlierShow && cmp.Or(n.Run-other.Run, n.Next-other.Next) > 0
}

// isRewritten reports whether players get other numbers than the origin's.
func (n *numbering) isRewritten() bool { return n.Run > 0 || len(n.Marks) > 0 }

func (n *numbering) lastMark() int {
	if len(n.Marks) == 0 {
		return 0
	}

	return n.Marks[len(n.Marks)-1]
}

func (n *numbering) isSameRun(other *numbering) bool {
	return n.Run == other.Run && n.Origin == other.Origin && n.Show == other.Show && n.Start == other.Start && n.Offset == other.Offset
}

// merge takes what another peer knows more about the same run.
func (n *numbering) merge(other *numbering) {
	if other.Next > n.Next {
		n.Next = other.Next
		n.LastDiscontinuity = other.LastDiscontinuity
	}
	if other.lastMark() > n.lastMark() {
		n.Marks = other.Marks
	}
	if other.Forecast.At.After(n.Forecast.At) {
		n.Forecast = other.Forecast
	}
}

// isNewerThan reports whether n should replace a recorded numbering. Further segments alone are no reason.
func (n *numbering) isNewerThan(stored *numbering) bool {
	if stored.Next == 0 || n.Show != stored.Show {
		return !n.Show.Precedes(stored.Show)
	}
	if !n.isSameRun(stored) {
		return n.Run > stored.Run
	}
	if n.lastMark() != stored.lastMark() {
		return n.lastMark() > stored.lastMark() && (len(stored.Marks) == 0 || slices.Contains(n.Marks, stored.lastMark()))
	}

	return n.Forecast.Next >= stored.Forecast.limit(n.Forecast.At)
}

// at returns the numbering with the origin of a response.
func (n *numbering) at(fresh *view) numbering {
	next := *n
	next.Origin = fresh.last().Origin
	next.Server = fresh.server
	next.Relayed = fresh.isRelayed()

	return next
}

// noteListed takes a window with our numbers that players get.
func (n *numbering) noteListed(w *window) {
	if w.unused() >= n.Next {
		n.Next = w.unused()
		n.LastDiscontinuity = w.last().Discontinuity
		if w.unused() > w.next() && slices.Contains(n.Marks, w.next()) { // it counts once its segment is complete
			n.Next--
		}
	}
}

// startShow begins the run of a new show, of which no player has seen anything. It skips our numbers up to there:
// peers have listed more or less of the last show, and so agree again if the origin goes on counting.
func (n *numbering) startShow(fresh *view, id show.ID) numbering {
	first := fresh.firstWithMedia()

	last := *n
	last.Show = id
	last.Next = max(n.Next, first+n.Offset)

	return last.restart(fresh, first, n.ending(nil, false))
}

// restart returns the run that begins with a segment of a response.
func (n *numbering) restart(fresh *view, first int, ended formerRun) numbering {
	next := numbering{
		Run: n.Run + 1, Show: n.Show, Start: n.Next, Offset: n.Next - first, Next: n.Next, Began: time.Now().Round(0),
		FirstDiscontinuity: n.LastDiscontinuity + 1, LastDiscontinuity: n.LastDiscontinuity + 1,
		Former: append([]formerRun{ended}, n.Former[:min(len(n.Former), maxFormer-1)]...),
	}
	next.Forecast = forecast{}.checked(fresh.window, fresh.unused()+next.Offset, next.Began)

	return next.at(fresh)
}

// ending describes the present run after it has ended with a window, which may be nil.
func (n *numbering) ending(last *window, isPlanned bool) formerRun {
	ended := formerRun{Origin: n.Origin, Server: n.Server, Next: n.Next - n.Offset, Start: n.Start, Offset: n.Offset, Marks: n.Marks, IsPlanned: isPlanned}
	if last != nil && !n.Relayed {
		newest := last.between(max(n.Start, last.next()-2), last.next())
		ended.IsDated = len(newest) == 2 && datedName.FindString(newest[0].name()) != datedName.FindString(newest[1].name())
	}
	if last != nil && last.next() == n.Next {
		ended.Last = strings.Clone(last.last().name())
	}

	return ended
}
