package failover_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/failover"
)

var errReset = errors.New("reset")

const overlap, stallLimit = 12 * time.Second, time.Minute

func origin(id string) lb.Origin { return lb.Origin{ID: lb.OriginID(id)} }

// targets reads a list such as "a:leaving b:joining". The default role is live.
func targets(list string) (all proxy.Targets) {
	roles := map[string]proxy.Role{"": proxy.Live, "joining": proxy.Joining, "leaving": proxy.Leaving}
	for word := range strings.FieldsSeq(list) {
		id, role, _ := strings.Cut(word, ":")
		all = append(all, proxy.Target{Origin: origin(id), Role: roles[role]})
	}
	return all
}

// script drives a machine by hand, as package follow would, on a fake clock.
type script struct {
	*testing.T
	machine *failover.Machine
	now     time.Time
	targets proxy.Targets
	publish bool
	done    []string // actions that the test has not checked yet
}

func newScript(t *testing.T, publish bool) *script {
	t.Helper()
	config := failover.Config{Publish: publish, MinOverlap: 4 * time.Second, StallLimit: stallLimit}
	return &script{T: t, machine: failover.New(config, origin("a")), now: time.Unix(1000, 0), targets: targets("a"), publish: publish}
}

func (s *script) send(event failover.Event) *script {
	for ; ; event = (failover.Review{Targets: s.targets}) {
		actions := s.machine.Handle(s.now, event)
		if _, isReview := event.(failover.Review); isReview && len(actions) == 0 {
			return s
		}

		for _, action := range actions {
			s.note(action)
		}
	}
}

func (s *script) note(action failover.Action) {
	text := strings.TrimPrefix(fmt.Sprintf("%T", action), "failover.")
	switch a := action.(type) {
	case failover.Open:
		text += fmt.Sprintf(" %d %s", a.ID, a.Origin.ID)
	case failover.Prepare, failover.Switch, failover.Close:
		text += " " + strings.Trim(fmt.Sprint(a), "{}")
	case failover.Recover:
		text += " " + string(a.From.ID)
	case failover.Left:
		text += " " + string(a.Origin.ID)
		s.targets = slices.DeleteFunc(s.targets, func(t proxy.Target) bool { return t.Origin.ID == a.Origin.ID })
	case failover.Joined:
		text += " " + string(a.Origin.ID)
		if a.Err != nil {
			text += " failed"
		} else if !s.publish {
			s.targets = targets(string(a.Origin.ID))
		}
	case failover.End:
		text += " " + a.Err.Error()
	}
	s.done = append(s.done, text)
}

func (s *script) retarget(list string) *script {
	s.targets = targets(list)
	return s.send(failover.Review{Targets: s.targets})
}

// recovered answers Recover with an origin, which becomes the only target.
func (s *script) recovered(id failover.ID, at string) *script {
	s.targets = targets(at)
	return s.send(failover.Recovered{ID: id, Origin: origin(at)})
}

func (s *script) wait(d time.Duration) *script {
	until := s.now.Add(d)
	for next := s.machine.Deadline(); !next.IsZero() && !next.After(until); next = s.machine.Deadline() {
		s.now = next
		s.send(failover.Review{Targets: s.targets})
	}
	s.now = until
	return s
}

// want checks the actions since the last check.
func (s *script) want(actions string) {
	s.Helper()
	if got := strings.Join(s.done, ", "); got != actions {
		s.Fatalf("actions: %s\nwant:    %s", got, actions)
	}
	s.done = nil
}

func (s *script) wantRest() {
	s.Helper()
	s.wait(time.Hour).want("")
	if !s.machine.Settled() || s.machine.WatchesMedia() {
		s.Fatal("the machine is not at rest")
	}
}

func TestPlayerSwitchesWhenTheFeedsMeet(t *testing.T) {
	s := newScript(t, false)
	s.retarget("a:leaving b:joining").want("Open 2 b")
	s.send(failover.Opened{ID: 2}).want("Prepare 2")
	s.send(failover.Ready{ID: 2, After: failover.MeetingWait}).wait(time.Second).want("")
	s.send(failover.Ready{ID: 2}).want("Switch 2, Close 1, Joined b")
	s.send(failover.Flowing{ID: 2}).wantRest()
}

func TestWaitForTheMeetingIsBounded(t *testing.T) {
	s := newScript(t, false)
	s.retarget("a:leaving b:joining").send(failover.Opened{ID: 2}).want("Open 2 b, Prepare 2")
	s.send(failover.Ready{ID: 2, After: failover.MeetingWait}).wait(time.Second)
	s.send(failover.Ready{ID: 2, After: failover.MeetingWait}).wait(failover.MeetingWait - time.Second)
	s.want("Switch 2, Close 1, Joined b")
}

func TestPlayerTakesTheBestRankedInput(t *testing.T) {
	s := newScript(t, false)
	s.retarget("a b c").wantRest()
	s.retarget("c b a").want("Open 2 c")
	s.retarget("b a").want("Close 2, Open 3 b")
	s.retarget("a b").want("Close 3")
	s.wantRest()
}

func TestPlayerStaysWhileTheNextOriginFails(t *testing.T) {
	s := newScript(t, false)
	s.retarget("a:leaving b:joining").want("Open 2 b")
	for i, backoff := range []int{100, 200, 400, 500, 500} {
		id := failover.ID(2 + i)
		s.send(failover.Ended{ID: id, Err: lb.ErrNotFound}).wait(time.Duration(backoff)*time.Millisecond - 1).want(fmt.Sprint("Close ", id))
		s.wait(1).want(fmt.Sprint("Open ", id+1, " b"))
	}
}

func TestPlayerDoesNotWaitForADeadFeed(t *testing.T) {
	s := newScript(t, false)
	s.retarget("a:leaving b:joining").send(failover.Opened{ID: 2}).want("Open 2 b, Prepare 2")
	s.send(failover.Ended{ID: 1, Err: errReset}).want("Close 1, Joined b, Switch 2")
}

// MediaMTX does not let a player wait for the publisher.
func TestPlayerAsksAgainUntilThePublisherIsThere(t *testing.T) {
	s := newScript(t, false)
	s.send(failover.Ended{ID: 1, Err: errReset}).want("Close 1, Recover a")
	s.recovered(1, "b").want("Await, Open 2 b")
	for id := failover.ID(2); id < 12; id++ {
		s.send(failover.Ended{ID: id, Err: lb.ErrNotFound}).wait(time.Second).want(fmt.Sprint("Close ", id, ", Open ", id+1, " b"))
	}
	s.send(failover.Opened{ID: 12}).want("Switch 12")
	s.send(failover.Flowing{ID: 12}).want("StopAwait")
	s.send(failover.Expired{Wait: 1}).wantRest()
}

func TestPublisherThatStaysAwayEndsThePlayer(t *testing.T) {
	s := newScript(t, false)
	s.send(failover.Ended{ID: 1, Err: io.EOF}).want("Close 1, Await")
	s.send(failover.Expired{Wait: 1}).want("StopAwait, End EOF")

	s = newScript(t, false)
	s.send(failover.Unpublished{ID: 1, Err: io.EOF}).want("Await")
	s.send(failover.Expired{Wait: 1}).want("StopAwait, Idle")
	s.wantRest()
}

func TestKickIsFinalAndARefusalAlmost(t *testing.T) {
	s := newScript(t, false)
	s.send(failover.Ended{ID: 1, Err: errReset}).want("Close 1, Recover a")
	s.send(failover.Recovered{ID: 1, Err: errReset, Dismissed: true}).want("End reset")

	s = newScript(t, false)
	s.send(failover.Ended{ID: 1, Err: errReset}).recovered(1, "b")
	for id := failover.ID(2); id <= 5; id++ {
		s.done = nil
		s.send(failover.Ended{ID: id, Err: errReset})
		s.send(failover.Recovered{ID: id, Err: errReset, Dismissed: true}).wait(time.Second)
	}
	s.want("Close 5, Recover b, StopAwait, End reset")
}

func TestRefusedPublisherClosesItsOldConnectionAndAsksAgain(t *testing.T) {
	s := newScript(t, true)
	s.retarget("").recovered(1, "b")

	for i, want := range []string{"Close 1, Open 3 b", "Open 4 b", "Open 5 b", "End refused by the origin"} {
		id := failover.ID(2 + i)
		s.send(failover.Ended{ID: id, Err: proxy.ErrRefused})
		s.done = nil
		s.send(failover.Recovered{ID: id, Err: proxy.ErrRefused, Dismissed: true}).wait(time.Second).want(want)
	}
}

func TestRefusalAfterACrashIsFinalForAPublisher(t *testing.T) {
	s := newScript(t, true)
	s.send(failover.Ended{ID: 1, Err: errReset}).recovered(1, "b")
	s.send(failover.Ended{ID: 2, Err: proxy.ErrRefused})
	s.done = nil
	s.send(failover.Recovered{ID: 2, Err: proxy.ErrRefused, Dismissed: true}).want("End refused by the origin")
}

func TestPublisherFeedsBothOriginsPastAKeyFrame(t *testing.T) {
	s := newScript(t, true)
	s.retarget("a b:joining").send(failover.Opened{ID: 2}).want("Open 2 b, Prepare 2")
	s.send(failover.Ready{ID: 2, After: 2 * time.Second}).wait(2 * time.Second).want("Switch 2, Joined b")
	s.retarget("b a:leaving").send(failover.KeyFrame{ID: 1}).wait(2 * time.Second).want("") // too early for players
	s.wait(5 * time.Second).send(failover.KeyFrame{ID: 1}).wait(time.Second).want("Close 1, Left a")
	s.wantRest()

	s.retarget("b c").send(failover.Opened{ID: 3}).send(failover.Ready{ID: 3}).done = nil
	s.retarget("c b:leaving").wait(2 * time.Second).send(failover.KeyFrame{ID: 2}).wait(2*time.Second - 1).want("")
	s.wait(1).want("Close 2, Left b") // after MinOverlap
}

func TestOverlapIsBoundedAndCanBeUndone(t *testing.T) {
	s := newScript(t, true)
	s.retarget("a b c").send(failover.Opened{ID: 2}).send(failover.Opened{ID: 3})
	s.send(failover.Ready{ID: 2}).send(failover.Ready{ID: 3}).done = nil
	s.retarget("a:leaving b:leaving c").wait(overlap / 2)
	s.retarget("a:leaving b c").wait(overlap / 2).want("Close 1, Left a")
	s.wantRest()
}

func TestRefusedCopyDoesNotEndThePublisher(t *testing.T) {
	s := newScript(t, true)
	s.retarget("a b:joining").want("Open 2 b")
	s.send(failover.Ended{ID: 2, Err: proxy.ErrRefused}).want("Close 2, Joined b failed")
	s.retarget("a").wantRest()
}

func TestPublisherFeedsTheNextOriginAtOnceAfterACrash(t *testing.T) {
	s := newScript(t, true)
	s.send(failover.Ended{ID: 1, Err: errReset}).want("Close 1, Recover a")
	s.recovered(1, "b").send(failover.Opened{ID: 2}).want("Open 2 b, Switch 2")
	s.wantRest()
}

func TestStalledOriginIsKeptUntilThereIsABetterOne(t *testing.T) {
	for _, publish := range []bool{false, true} {
		stall := func() *script {
			s := newScript(t, publish)
			s.retarget("").want("Recover a")
			s.wait(5 * time.Second).send(failover.Recovered{ID: 1, Err: lb.ErrNoOrigin}).wait(time.Second).want("Recover a")
			return s
		}
		s := stall()
		s.recovered(1, "a").send(failover.Flowing{ID: 1}).wantRest()

		s = stall()
		s.recovered(1, "a").wait(time.Second) // its connection has not survived
		if publish {
			s.want("Close 1, Open 2 a")
		} else {
			s.wait(9 * time.Second).want("")
			s.wait(time.Second).want("Open 2 a") // as long again as the origin was away, with the 4 s to notice that
		}

		s = stall()
		s.recovered(1, "b").want("Open 2 b")
		s.send(failover.Opened{ID: 2})
		if !strings.HasPrefix(strings.Join(s.done, ", "), "Switch 2, Close 1") {
			t.Errorf("publish %v: %v; want a change to b", publish, s.done)
		}

		s = stall() // b is dead, and not yet declared down
		s.recovered(1, "b").send(failover.Ended{ID: 2, Err: proxy.ErrUnreachable}).want("Open 2 b, Close 2, Recover b")
		s.recovered(2, "a").send(failover.Flowing{ID: 1}).wantRest()

		s = stall()
		s.wait(stallLimit).send(failover.Recovered{ID: 1, Err: errReset}).want("Close 1, End origin lost: reset")
	}
}

func TestPlayerKeepsASilentConnectionUntilTheNextOneIsReady(t *testing.T) {
	silent := func() *script {
		s := newScript(t, false)
		s.send(failover.Stalled{ID: 1, Err: errReset}).recovered(1, "a").wait(time.Second)
		s.send(failover.Opened{ID: 2}).want("Recover a, Open 2 a, Prepare 2")

		return s
	}

	silent().send(failover.Ready{ID: 2}).want("Switch 2, Close 1, Joined a")
	silent().send(failover.Stalled{ID: 1, Err: errReset}).want("Close 1, Joined a, Switch 2")

	s := silent()
	s.send(failover.Flowing{ID: 1}).want("Close 2")
	s.wantRest()
}

func TestPlayerAwaitsRetransmissionWhenFailoverIsCalledOff(t *testing.T) {
	calledOff := func() *script {
		s := newScript(t, false)
		s.retarget("").recovered(1, "b").want("Recover a, Open 2 b")
		s.retarget("").want("Close 2, Recover b")
		s.recovered(2, "a").wait(10 * time.Second).want("")

		return s
	}

	calledOff().send(failover.Flowing{ID: 1}).wantRest()
	calledOff().wait(5 * time.Second).want("Open 3 a")
	calledOff().retarget("").wait(time.Second).want("Recover a")
}

func TestOriginThatNeverReadsEndsThePublisher(t *testing.T) {
	s := newScript(t, true)
	s.send(failover.Stalled{ID: 1, Err: os.ErrDeadlineExceeded}).recovered(1, "a").wait(time.Second)
	s.send(failover.Opened{ID: 2}).want("Recover a, Close 1, Open 2 a, Switch 2")
	s.send(failover.Stalled{ID: 2, Err: os.ErrDeadlineExceeded}).recovered(2, "a").wait(time.Second)
	s.want("Recover a, Close 2, End i/o timeout")
}
