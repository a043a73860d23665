package recovery_test

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/recovery"
)

// arrow is one line of the diagram, with a story that takes it.
type arrow struct {
	line  string
	given []change                  // to a player at the healthy origin a, whose connection has broken
	when  map[recovery.Kind]outcome // of actions; the others succeed
	want  string                    // the states and actions, without waits and repetitions
}

type on = map[recovery.Kind]outcome

func given(changes ...change) []change { return changes }

func arrowsOfALoss() []arrow {
	return []arrow{{
		"Lost --> Searching: the origin has failed or restarted", nil,
		on{recovery.Check: then(failing), recovery.Acquire: then(atB)},
		"Lost, check, Searching, suspect, acquire, count a failover, GoesOn",
	}, {
		"Lost --> Searching: the stream is moving or has moved", given(placedOnB),
		on{recovery.Acquire: then(atB)},
		"Lost, Searching, acquire, count a move, GoesOn",
	}, {
		"Lost --> CutOff: the upstream of a pull is silent", given(silentPull),
		on{recovery.Check: then(mended)},
		"Lost, CutOff, check the line, check, GoesOn",
	}, {
		"Lost --> Closed: the origin passes a check", given(publisher), nil,
		"Lost, check, Closed, Ends",
	}, {
		"CutOff --> GoesOn: the line is back", given(silentPull, down),
		on{recovery.CheckLine: fails(3, proxy.ErrLineDown), recovery.Check: then(mended)},
		"Lost, CutOff, check the line, check, GoesOn",
	}, {
		"CutOff --> Searching: only this upstream is away", given(silentPull),
		on{recovery.CheckLine: fails(1, io.EOF), recovery.Acquire: then(atB)},
		"Lost, CutOff, check the line, Searching, suspect, acquire, count a failover, GoesOn",
	}, {
		"CutOff --> Ends: the line stays down", given(silentPull),
		on{recovery.CheckLine: fails(always, proxy.ErrLineDown)},
		"Lost, CutOff, check the line, Ends",
	}, {
		"Searching --> GoesOn: another copy is live", given(failing, copyOnB),
		on{recovery.UseCopy: then(atB)},
		"Lost, Searching, use a copy, count a failover, GoesOn",
	}, {
		"Searching --> GoesOn: the placement has another origin or incarnation", given(publisher, failing, down),
		on{recovery.Acquire: then(atB)},
		"Lost, Searching, end the feed, suspect, acquire, count a failover, GoesOn",
	}, {
		"Searching --> Holding: the placement is the same", given(stalled), nil,
		"Lost, Searching, acquire, Holding, check, GoesOn",
	}, {
		"Searching --> Ends: no origin within the place timeout", given(failing, down),
		on{recovery.Acquire: fails(1, lb.ErrNoOrigin)},
		"Lost, Searching, suspect, acquire, Ends",
	}, {
		"Holding --> GoesOn: the origin passes a check again", given(failing),
		on{recovery.Check: fails(3, recovery.ErrPending)},
		"Lost, Searching, suspect, acquire, Holding, check, count a failover, GoesOn",
	}, {
		"Holding --> Searching: it is declared down, or fails the check", given(failing),
		on{recovery.Check: fails(1, recovery.ErrFailing)},
		"Lost, Searching, suspect, acquire, Holding, check, Searching, suspect, acquire, Holding, check, count a failover, GoesOn",
	}, {
		"Holding --> Searching: no verdict, so a publisher moves its stream", given(publisher, failing),
		on{recovery.Check: fails(always, recovery.ErrPending), recovery.Displace: then(atB)},
		"Lost, Searching, end the feed, suspect, acquire, Holding, check, Searching, suspect, displace, acquire, count a failover, GoesOn",
	}, {
		"Closed --> Searching: the origin was about to stop", nil,
		on{recovery.FindPublisher: then(failing), recovery.Acquire: then(atB)},
		"Lost, check, Closed, find the publisher, Searching, suspect, acquire, count a failover, GoesOn",
	}, {
		"Closed --> GoesOn: a player's publisher was lost", nil,
		on{recovery.FindPublisher: fails(1, recovery.ErrNoPublisher)},
		"Lost, check, Closed, find the publisher, GoesOn",
	}, {
		"Closed --> Ends: a kick, or the end of the stream", nil, nil,
		"Lost, check, Closed, find the publisher, Ends",
	}}
}

func otherArrows() []arrow {
	return []arrow{{
		"Awaiting --> Ends: the publisher is not back in time", given(unpublished),
		on{recovery.FindPublisher: fails(1, recovery.ErrNoPublisher)},
		"Awaiting, find the publisher, Ends",
	}, {
		"Unreached --> GoesOn: its own new stream goes elsewhere", given(newClient, creator),
		on{recovery.Abandon: then(atB)},
		"Unreached, eject, await the sweep, abandon, GoesOn",
	}, {
		"Unreached --> GoesOn: the origin is declared down", given(newClient),
		on{recovery.Wait: then(down), recovery.Acquire: then(atB)},
		"Unreached, eject, acquire, GoesOn",
	}, {
		"Unreached --> Ends: the origin stays up for others", given(newClient), nil,
		"Unreached, eject, Ends",
	}, {
		"Stranded --> GoesOn: it brings the placement back", given(publisher, placedOnB, unpublished),
		on{recovery.Reclaim: then(placedOnA)},
		"Stranded, ask the leader, reclaim, GoesOn",
	}, {
		"Stranded --> GoesOn: it follows the players after 2 s", given(publisher, placedOnB, unpublished, down), nil,
		"Stranded, ask the leader, GoesOn",
	}, {
		"Returning --> GoesOn: its old connection is closed, or still has media", given(publisher),
		on{recovery.Evict: then(rivalSends)},
		"Returning, evict, GoesOn",
	}}
}

func TestDiagram(t *testing.T) {
	page, err := os.ReadFile("../../../docs/internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}

	var lines []string
	for _, a := range slices.Concat(arrowsOfALoss(), otherArrows()) {
		lines = append(lines, a.line)

		if got := a.tell(); got != a.want {
			t.Errorf("%s\n got: %s\nwant: %s", a.line, got, a.want)
		}
	}

	if drawn := regexp.MustCompile(`[A-Z]\w+ --> \w+: .*`).FindAllString(string(page), -1); !slices.Equal(drawn, lines) {
		t.Errorf("the diagram must have these arrows:\n%s", strings.Join(lines, "\n"))
	}
}

// The encoder has reached b, and feeds both origins. The viewer has not looked at its targets yet.
func TestViewerWhoseOriginRestartsDuringAMoveTakesTheNextOne(t *testing.T) {
	leaving := func(w *world) {
		copyOnB(w)
		w.Copies[0].Role = proxy.Leaving
	}

	a := arrow{
		given: given(leaving, failing, mended), when: on{recovery.UseCopy: then(atB)},
		want: "Lost, Searching, use a copy, count a failover, GoesOn",
	}
	if got := a.tell(); got != a.want {
		t.Errorf("got: %s\nwant: %s", got, a.want)
	}
}

// tell runs the story from its first state, for at most the place timeout.
func (a *arrow) tell() string {
	first, _, _ := strings.Cut(a.want, ",")
	w := newWorld(recovery.State(first))
	for _, change := range a.given {
		change(w)
	}

	end := w.Now.Add(w.PlaceTimeout)
	story := []string{first}
	var result error

	for range 1000 {
		before := w.machine.State
		w.Canceled = !w.Now.Before(end)
		w.Observe()

		actions := w.machine.Next(&w.Snapshot, result)
		if w.machine.State != before {
			story = append(story, string(w.machine.State))
		}

		for _, action := range actions {
			if action.Kind == recovery.Finish {
				return strings.Join(append(slices.Compact(story), w.ending(action.Err)), ", ")
			}

			if action.Kind != recovery.Wait {
				story = append(story, string(action.Kind))
			}

			result = w.do(action, a.when[action.Kind])
		}
	}

	return "no end"
}
