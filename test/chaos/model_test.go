package chaos

import (
	"testing"
	"time"
)

// timeline builds the history of one stream.
type timeline []exchange

// add appends an operation. Times are in seconds.
func (l timeline) add(from, to int, q invocation, out outcome) timeline {
	q.peer = "p"
	q.at = seconds(from)
	q.since = q.at - q.since // passed in as the allowed lag
	out.at = seconds(to)
	return append(l, exchange{q, out})
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

func (l timeline) play(from, to int, at string) timeline {
	return l.add(from, to, invocation{action: play}, outcome{placed: placement{origin: at}})
}

func (l timeline) read(from, to int, at string, epoch uint64) timeline {
	return l.add(from, to, invocation{action: read}, outcome{placed: placement{at, epoch}})
}

func (l timeline) look(from, to, lag int, at string, epoch uint64) timeline {
	return l.add(from, to, invocation{action: look, since: seconds(lag)}, outcome{placed: placement{at, epoch}})
}

func (l timeline) move(from, to int, dest string, found bool) timeline {
	return l.add(from, to, invocation{action: move, to: dest}, outcome{found: found})
}

func (l timeline) forget(from, to int, found bool) timeline {
	return l.add(from, to, invocation{action: forget}, outcome{found: found})
}

func (l timeline) unanswered(a action, from int) timeline {
	l = l.add(from, from, invocation{action: a}, outcome{})
	l[len(l)-1].out.at = never
	return l
}

func TestModelAcceptsOnlyLegalHistories(t *testing.T) {
	t.Parallel()
	placed := timeline{}.play(0, 1, "o1")
	for name, l := range map[string]timeline{
		"two place at once and agree":             placed.play(0, 3, "o1"),
		"a placement expires":                     placed.read(12, 13, "", 0),
		"a play without an answer places":         timeline{}.unanswered(play, 0).read(2, 3, "", 0).read(4, 5, "o2", 7),
		"there is nothing to move":                timeline{}.move(0, 1, "o2", false).read(2, 3, "", 0),
		"a forget without an answer comes late":   placed.unanswered(forget, 1).read(2, 3, "o1", 7).read(4, 5, "", 0),
		"a local read is stale within bounds":     placed.move(1, 2, "o2", true).look(3, 4, 2, "o1", 7).read(4, 5, "o2", 8),
		"moved while its first player waits":      timeline{}.play(0, 9, "o1").look(1, 2, 0, "o2", 7).move(3, 4, "o1", true),
		"forgotten while a player follows a move": placed.move(2, 4, "o2", true).forget(3, 4, true).read(5, 6, "o1", 7),
		"forgotten twice while one player waits":  timeline{}.play(0, 9, "o1").forget(1, 2, true).read(3, 4, "", 0).forget(4, 5, true).read(9, 9, "o1", 7),
	} {
		if wrong := l.wrong(); wrong != "" {
			t.Errorf("%s: %s; want no violation", name, wrong)
		}
	}
	for name, l := range map[string]timeline{
		"two place at once and do not agree": placed.play(0, 3, "o2"),
		"a placement is lost":                placed.read(2, 3, "", 0),
		"a play without an answer moves":     placed.unanswered(play, 0).read(2, 3, "o2", 7),
		"a move is undone":                   placed.move(1, 2, "o2", true).read(3, 4, "o1", 7),
		"a forgotten stream comes back":      placed.forget(2, 3, true).read(4, 5, "o1", 7),
		"it comes back long after a move":    placed.move(1, 2, "o2", true).forget(3, 4, true).read(5, 6, "o1", 7),
		"forget is carried out and denied":   placed.forget(2, 3, false).read(4, 5, "", 0),
		"an epoch changes by itself":         placed.read(2, 3, "o1", 7).read(4, 5, "o1", 9),
		"an epoch goes back":                 placed.read(2, 3, "o1", 7).move(3, 4, "o2", true).read(5, 6, "o2", 6),
		"a local read is too stale":          placed.move(1, 2, "o2", true).look(5, 6, 2, "o1", 7),
		"a play sees a future move":          timeline{}.play(0, 2, "o1").look(1, 2, 0, "o2", 7).move(3, 4, "o1", true),
		"a local read invents a placement":   placed.look(1, 2, 2, "o2", 7),
	} {
		if l.wrong() == "" {
			t.Errorf("%s: accepted; want a violation", name)
		}
	}
}

func (l timeline) wrong() string {
	var h history
	for _, e := range l {
		h.record(e)
	}
	_, wrong := h.check([]string{"o1", "o2"})
	return wrong
}
