package group_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/test/kit/grouptest"
)

const callDouble = group.Call[int, int]("double")

// doubler returns a peer that answers, or fails with an error.
func doubler(err error) grouptest.Peer {
	g := group.New("", "")
	callDouble.Handle(g, func(_ context.Context, n int) (int, error) { return 2 * n, err })

	return g.Answer
}

func mixedGroup() *group.Group {
	g := grouptest.With("self", map[string]grouptest.Peer{
		"b": doubler(nil), "a": doubler(nil), "other": doubler(group.ErrNotMine), "failing": doubler(errors.New("disk")),
		"silent": grouptest.Silent, "garbled": grouptest.Saying("{"), "empty": grouptest.Saying(""), "unknowing": group.New("", "").Answer,
	})
	callDouble.Serve(g, func(n int) int { return 2 * n })

	return g
}

func TestErrorsAreToldApart(t *testing.T) {
	g := mixedGroup()
	for peer, want := range map[string]error{
		"self": nil, "a": nil, "other": group.ErrNotMine, "empty": group.ErrNoAnswer, "unknowing": group.ErrNoAnswer,
		"silent": group.ErrNoAnswer, "failing": group.ErrNoAnswer, "garbled": group.ErrNoAnswer, "gone": group.ErrNoAnswer,
	} {
		got, err := callDouble.Ask(t.Context(), g, peer, 21)
		if (got == 42) != (want == nil) {
			t.Errorf("%s answers %d, %v", peer, got, err)
		}

		for _, kind := range []error{group.ErrNoAnswer, group.ErrNotMine} {
			if errors.Is(err, kind) != errors.Is(want, kind) {
				t.Errorf("%s: %v; want only %v", peer, err, want)
			}
		}
	}
}

func TestCollectOrdersRepliesAndNamesTheGaps(t *testing.T) {
	replies, gaps := callDouble.Collect(t.Context(), mixedGroup().All(), 1)

	var names []string
	for _, r := range replies {
		names = append(names, r.Peer)
	}

	if got, want := fmt.Sprint(names, gaps), "[self a b] {[empty failing garbled silent unknowing]}"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestFirstDoesNotTakeSilenceForNotMine(t *testing.T) {
	g := mixedGroup()
	for second, want := range map[string]error{"a": nil, "other": group.ErrNotMine, "silent": group.ErrNoAnswer} {
		_, err := callDouble.First(t.Context(), g.Only(group.Member{ID: "other"}, group.Member{ID: second}), 1)
		if !errors.Is(err, want) {
			t.Errorf("with %s: %v; want %v", second, err, want)
		}
	}
}

func TestQuestionGoesToTheHoldersOnlyInALargeGroup(t *testing.T) {
	const most = group.MaxBroadcast

	cam := []lb.Stream{{Name: "cam"}}
	for name, c := range map[string]struct {
		others   int
		about    []lb.Stream
		complete bool
		want     int
	}{
		"large":           {most, cam, true, 1},
		"small":           {most - 1, cam, true, most - 1},
		"no stream":       {most, nil, true, most},
		"unknown holders": {most, cam, false, most},
	} {
		g := group.New("self", "self")
		g.Connect(group.Backend{
			Live: func() []group.Member { return append(make([]group.Member, c.others-1), group.Member{ID: "holder"}) },
			Holders: func(time.Duration, ...lb.Stream) ([]string, bool) {
				return []string{"self", "holder", "dead"}, c.complete
			},
		})

		if got := len(g.Holders(time.Hour, c.about...).Members); got != c.want {
			t.Errorf("%s: %d peers are asked; want %d", name, got, c.want)
		}
	}
}

func TestAbsentMemberCountsButHasNoState(t *testing.T) {
	g := group.New("a", "a")
	g.Connect(group.Backend{Known: func() []group.Member {
		return []group.Member{{Name: "d", State: group.Absent}, {Name: "c", State: group.Left}, {Name: "b", State: group.Failed}, g.Self()}
	}})

	if got, want := fmt.Sprint(g.Names(), g.States()), "[a b d] map[a:alive b:failed c:left]"; got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}
