package group_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"srsx/lb/group"
)

func TestReportIsWholeWheneverTheLeaderMayLackIt(t *testing.T) {
	const call = group.Call[bool, bool]("report")

	var got []bool
	var failure error
	knows := false

	g := group.New("", "")
	call.Handle(g, func(_ context.Context, whole bool) (bool, error) {
		got = append(got, whole)
		knows = knows || whole
		return knows, failure
	})
	r := group.Reporter[bool, bool]{
		Group: g, Call: call, Timeout: time.Minute,
		Make:       func(whole bool) (bool, bool) { return whole, true },
		NeedsWhole: func(knows bool) bool { return !knows },
	}

	for _, step := range []struct {
		name   string
		before func()
		want   []bool
	}{
		{"first", func() {}, []bool{true}},
		{"second", func() {}, []bool{false}},
		{"new leader", func() { knows = false }, []bool{false, true}},
		{"failure", func() { failure = group.ErrNotMine }, []bool{false}},
		{"after it", func() { failure = nil }, []bool{true}},
		{"reset", r.Reset, []bool{true}},
	} {
		got = nil
		step.before()

		if err := r.Send(t.Context()); !errors.Is(err, failure) || !slices.Equal(got, step.want) {
			t.Errorf("%s: whole is %v, %v; want %v", step.name, got, err, step.want)
		}
	}
}

func TestSilenceCountsOnlyWhileTheLeaderListens(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	reports := group.NewReports[string](at(0))
	reports.Hear("a", "report", at(3))

	if a, b := reports.Silence("a", at(10)), reports.Silence("b", at(10)); a != 7*time.Second || b != 10*time.Second {
		t.Errorf("silent for %s and %s; want 7s and the whole term", a, b)
	}

	reports.Resume(at(9))
	if got := reports.Silence("a", at(10)); got != time.Second || reports.IsCurrent("a", at(10), 2*time.Second) {
		t.Errorf("after a pause of the leader, silent for %s; want 1s, and no new work", got)
	}

	if gone := reports.Forget(at(10), 6*time.Second); len(gone) != 1 || reports.Len() != 0 {
		t.Errorf("forgot %q; want the report", gone)
	}
}
