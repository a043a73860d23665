package continuity

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/session/show"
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
}

// formerRun is where an origin was left. It may still list those segments when the stream
// comes back, or when it has restarted.
type formerRun struct {
	Origin fingerprint.Full `json:"origin"`
	Server lb.OriginID      `json:"server"`
	Next   int              `json:"next"`           // in its own numbers
	Last   string           `json:"last,omitempty"` // name of the segment before Next, if it is known
}

// isOf reports whether a request is for the playlist's show, as far as that is known.
func (n numbering) isOf(r Request) bool { return r.Show == "" || r.Show == n.Show }

// isAhead reports whether n knows more than other.
func (n numbering) isAhead(other numbering) bool {
	isOfEarlierShow := n.Show != other.Show && (n.Show == "" || n.Show.Precedes(other.Show))

	return !isOfEarlierShow && cmp.Or(n.Run-other.Run, n.Next-other.Next) > 0
}

// firstOfRun returns the origin's number of the segment with which a new run starts. That is the
// one that a handoff has found, or else the one that follows the last in time. It may not be listed yet.
func (p *playlist) firstOfRun(w, before *window, server lb.OriginID) int {
	origin := w.last().Origin
	if a := p.arrival; a.Origin == origin && a.Sequence >= w.first() && a.Sequence <= w.next() {
		return a.Sequence
	}
	if p.hasForgottenRun(before, w) {
		if next, found := w.firstUnplayed(before); found {
			return next
		}
	}

	first := max(w.firstAfter(p.edge), w.firstWithMedia())
	if origin == p.Origin {
		return first
	}
	former := p.withPresent(before)
	at := slices.IndexFunc(former, func(f formerRun) bool { return f.Server == server })
	if at < 0 || w.next() < former[at].Next || w.renames(former[at].Next-1, former[at].Last) {
		return first
	}
	return max(first, w.resumption(former[at].Next))
}

// firstOfShow is firstOfRun for a new show, of which no player has seen anything. It skips our numbers up to there:
// peers have listed more or less of the last show, and so agree again if the origin goes on counting.
func (n *numbering) firstOfShow(w *window) int {
	first := w.firstWithMedia()
	n.Next = max(n.Next, first+n.Offset)

	return first
}

// restart begins a run with an origin's segment. before is the last window of the present run, or nil.
func (n *numbering) restart(origin fingerprint.Full, first int, before *window) {
	*n = numbering{
		Run: n.Run + 1, Origin: origin, Show: n.Show, Start: n.Next, Offset: n.Next - first, Next: n.Next,
		FirstDiscontinuity: n.LastDiscontinuity + 1, LastDiscontinuity: n.LastDiscontinuity + 1,
		Former: n.withPresent(before),
	}
}

// withPresent returns the former runs after the present one has ended with a window, which may be nil.
func (n *numbering) withPresent(last *window) []formerRun {
	const remembered = 8
	present := formerRun{Origin: n.Origin, Server: n.Server, Next: n.Next - n.Offset}
	if last != nil && last.next() == n.Next {
		present.Last = strings.Clone(last.last().name())
	}
	return append([]formerRun{present}, n.Former[:min(len(n.Former), remembered)]...)
}

// resumption returns the first new segment of an origin that was left before the number next. It
// went on writing until the publisher left too, and marks the start of the next publisher.
func (w *window) resumption(next int) int {
	const maxOverlap = 10 // seconds; an origin that marks nothing loses that much
	limit := next + 1 + maxOverlap/w.Target
	for _, s := range w.between(next, limit) {
		if s.Marked {
			return s.Sequence
		}
	}
	return min(limit, w.next())
}

// renumber gives our numbers to a window of the present run, which has a segment from Start on.
func (n *numbering) renumber(w *window) {
	if n.Run > 0 {
		w.Segments = slices.Clone(w.between(n.Start-n.Offset, w.next())) // other views share them
		// Discontinuities count from a segment that we know: SRS and nginx-rtmp write no
		// EXT-X-DISCONTINUITY-SEQUENCE.
		known := min(max(n.Next-1-n.Offset-w.first(), 0), len(w.Segments)-1)
		shift := n.LastDiscontinuity - w.Segments[known].Discontinuity
		if w.first()+n.Offset == n.Start {
			shift = n.FirstDiscontinuity - w.Segments[0].Discontinuity
			w.Segments[0].Marked = true
			if n.FirstDuration > 0 {
				w.Segments[0].SetDuration(n.FirstDuration)
			}
		} else if w.first()+n.Offset >= n.Next && w.Segments[0].Marked {
			shift++
		}
		for i := range w.Segments {
			s := &w.Segments[i]
			s.Sequence += n.Offset
			s.Discontinuity += shift
			s.Run = n.Run
		}
	}
	if w.unused() >= n.Next {
		n.Next = w.unused()
		n.LastDiscontinuity = w.last().Discontinuity
	}
}

// join prepends the segments of the previous window that players still need: those that a delta
// update skips, and those of former runs until the new origin has filled its playlist. That must not
// become shorter than three target durations (RFC 8216 section 6.2.2).
func (n *numbering) join(before, w *window, isAvailable func(segment) bool) {
	if n.Run > 0 {
		w.Target = max(w.Target, before.Target)
		w.Version = max(w.Version, before.Version)
		w.Length = before.Length
	}
	if before.last().Run != n.Run {
		w.Length = len(before.Segments)
	}
	isNewShow := before.ended() && !w.ended()
	if before.next() < w.first() || isNewShow {
		return
	}
	from := w.first() - w.skipped
	if n.Run > 0 && w.first() == n.Start {
		from = min(w.next()-w.Length, before.startOfLast(w.targets(3)-durationOf(w.Segments), w.first()))
		if strings.Contains(w.Head, "PLAYLIST-TYPE:EVENT") {
			from = 0
		}
	}
	carried := before.between(from, w.first())
	for i, s := range slices.Backward(carried) {
		isLastOfRun := i == len(carried)-1 || carried[i+1].Run != s.Run
		if s.Run == n.Run || !isLastOfRun {
			continue
		}
		isLost := !slices.ContainsFunc(carried[max(i-1, 0):i+1], isAvailable)    // the last may have been on its way
		needsEndOfMap := s.has("#EXT-X-MAP") && !w.Segments[0].has("#EXT-X-MAP") // no tag says that
		if isLost || needsEndOfMap {
			carried = carried[i+1:]
			break
		}
	}
	if len(carried) > 0 {
		w.Segments = slices.Concat(carried, w.Segments)
		for i := range carried { // else each keeps the whole text of an earlier playlist in memory
			s := &w.Segments[i]
			s.Tags = strings.Clone(s.Tags)
			s.URI = strings.Clone(s.URI)
		}
	}
}

// noteEdge updates the estimate of when the newest segment ended. w has the origin's numbers.
// Requests come late by varying amounts, so the earliest time that fits is the best.
func (p *playlist) noteEdge(w *window, now time.Time) {
	added := w.between(p.Next-p.Offset, w.next())
	if len(added) == 0 {
		return
	}
	p.edge = p.edge.Add(durationOf(added))
	if p.edge.After(now) || now.Sub(p.edge) > w.targets(2) {
		p.edge = now
	}
}

// firstAfter returns the number of the segment that starts nearest to a time. A copy has been
// writing all along, and players have seen its earlier segments from another origin.
func (w *window) firstAfter(edge time.Time) int {
	missed := time.Since(edge)
	if edge.IsZero() || w.ended() || durationOf(w.Segments) < missed+w.targets(2) {
		return w.first()
	}
	first := len(w.Segments) - 1
	for ; first > 0; first-- {
		missed -= durationOf(w.Segments[first : first+1])
		if missed < w.targets(1)/2 {
			break
		}
	}
	return w.Segments[first].Sequence
}

func durationOf(segments []segment) (sum time.Duration) {
	for i := range segments {
		sum += segments[i].Duration()
	}
	return sum
}
