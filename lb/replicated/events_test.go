package replicated

import (
	"strconv"
	"testing"

	"srsx/fsm"
	"srsx/lb"
)

func placeOn(s lb.Stream, id lb.OriginID) fsm.Place {
	return fsm.Place{Stream: s, Origin: id, Holder: lb.Holder{Peer: "a"}}
}

// A busy cluster places more streams in a minute than the journal holds.
func TestEndingsOutliveTheJournal(t *testing.T) {
	p := newReplicaFixture(t)
	ended := lb.Stream{VHost: "v", App: "live", Name: "ended"}
	p.apply(placeOn(ended, "x"), fsm.Forget{Stream: ended})
	for n := range journalLength {
		p.apply(placeOn(lb.Stream{VHost: "v", App: "live", Name: strconv.Itoa(n)}, "x"))
	}
	if got := p.Endings(); len(got) != 1 || got[0].Kind != lb.StreamForgotten || got[0].Stream != ended {
		t.Errorf("endings = %+v; want that of %v", got, ended)
	}
}

// Sessions on a newer placement of the stream must stay.
func TestMergedEndingsDropForgottenSessions(t *testing.T) {
	p := newReplicaFixture(t)
	forgotten := lb.Stream{VHost: "v", App: "live", Name: "forgotten"}
	again := lb.Stream{VHost: "v", App: "live", Name: "again"}
	var endings []lb.Event
	for _, s := range []lb.Stream{forgotten, again} {
		placed := p.apply(placeOn(s, "x"))[0].Placement
		p.hold(t, lb.Want{Stream: placed.Stream})
		endings = append(endings, lb.Event{Kind: lb.StreamForgotten, Stream: s, Origin: "x", Generation: placed.Generation})
	}
	elsewhere := newReplicaFixture(t)
	for range 3 {
		elsewhere.apply(placeOn(again, "y"), fsm.Forget{Stream: again})
	}
	placed := elsewhere.apply(placeOn(again, "y"))[0].Placement
	p.publishRestored(elsewhere.state)
	p.hold(t, lb.Want{Stream: placed.Stream})

	events, cancel := p.Events()
	defer cancel()
	p.mergeEndings(endings)
	if _, open := <-events; open {
		t.Error("the subscription is open; want it closed, so that its reader resyncs")
	}
	if got := p.streamsInUse(); len(got) != 1 || got[0] != again {
		t.Errorf("in use = %v; want %v", got, again)
	}
	same, cancel := p.Events()
	defer cancel()
	p.mergeEndings(endings)
	select {
	case <-same:
		t.Error("a subscription ended for known endings")
	default:
	}
}

// A backup can restore a placement that was forgotten.
func TestMergedEndingsSpareRestoredPlacement(t *testing.T) {
	p := newReplicaFixture(t)
	s := lb.Stream{VHost: "v", App: "live", Name: "restored"}
	placed := p.apply(placeOn(s, "x"))[0].Placement
	p.hold(t, lb.Want{Stream: placed.Stream})
	p.publishRestored(p.state)
	p.mergeEndings([]lb.Event{{Kind: lb.StreamForgotten, Stream: s, Origin: "x", Generation: placed.Generation}})
	if got := p.sessionsOn(s).count; got != 1 {
		t.Errorf("%d sessions; want the one that began since", got)
	}
}
