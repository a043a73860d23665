package health_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/health"
)

func encoderEvent(kind health.Kind, name, key string) health.Event {
	return health.Event{Kind: kind, Encoder: health.Encoder{Stream: lb.Stream{Name: name}, Credentials: key}}
}

func TestEachTroubleNeedsItsEvidenceAndEndsByItself(t *testing.T) {
	type events = []health.Event

	lost := errors.New("lost")
	failed := health.Event{Kind: health.Failed}
	refused := events{encoderEvent(health.Refused, "a", "1"), encoderEvent(health.Refused, "b", "1")}
	elsewhere := func(key string) events {
		return slices.Concat(refused, events{encoderEvent(health.AcceptedElsewhere, "a", key), encoderEvent(health.AcceptedElsewhere, "b", key)})
	}

	for name, c := range map[string]struct {
		events events
		want   health.Trouble // for the stream a
	}{
		"a dial fails":             {events{{Kind: health.Unreached, Err: lost}}, health.Unreachable},
		"the next one works":       {events{{Kind: health.Unreached, Err: lost}, {Kind: health.Dialed}}, health.None},
		"a probe has no answer":    {events{{Kind: health.Asked, Err: lost}, {Kind: health.Dialed}}, health.Silent},
		"three sessions fail":      {events{failed, failed, failed}, health.Failing},
		"one between them works":   {events{failed, failed, {Kind: health.Served}, failed}, health.None},
		"another stream's refusal": {refused[1:], health.None},
		"other keys work":          {elsewhere("2"), health.RefusedStream},
		"the same keys work":       {elsewhere("1"), health.Refusing},
		"it accepts again":         {append(elsewhere("1"), encoderEvent(health.Accepted, "a", "1")), health.None},
	} {
		var r health.Record
		now, stream := time.Unix(1, 0), lb.Stream{Name: "a"}
		for _, e := range c.events {
			r.Handle(now, e)
		}

		if got := r.Trouble(now, stream); got != c.want {
			t.Errorf("%s: trouble %d; want %d", name, got, c.want)
		}
		if got := r.Trouble(now.Add(time.Minute), stream); got != health.None {
			t.Errorf("%s: trouble %d a minute later", name, got)
		}
	}
}

func TestOnlyAPortInDoubtIsProbed(t *testing.T) {
	for traffic, want := range map[health.Traffic]int{
		{}: 0, {Flows: true}: 0, {Flows: true, Stalls: true}: 0, {Stalls: true}: 1, {Flows: true, Waits: true}: 1,
	} {
		var r health.Record
		review := health.Event{Kind: health.Review, Traffic: traffic}

		if got := slices.Concat(r.Handle(time.Unix(1, 0), review), r.Handle(time.Unix(2, 0), review)); len(got) != want {
			t.Errorf("%+v: actions %v; want %d", traffic, got, want)
		}
	}
}
