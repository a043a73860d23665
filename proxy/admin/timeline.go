package admin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb/ticks"
)

const (
	eventsKept  = 200                    // of streams, and as many others
	followerLag = 1024                   // events that a follower may be behind
	leaderPoll  = 500 * time.Millisecond // reads of local state
)

// timeline remembers what happened, for those who come to look later, and tells those who
// follow it.
type timeline struct {
	mu        sync.Mutex // guards what follows
	streams   []eventView
	others    []eventView // so that no placement pushes out an election
	leader    string
	peers     map[string]string // states by name, as last seen; nil before the first look
	followers map[<-chan eventView]chan eventView
	elsewhere bool // another process tells the news
}

func newTimeline() *timeline { return &timeline{followers: make(map[<-chan eventView]chan eventView)} }

func (t *timeline) add(e eventView) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.addLocked(e)
}

func (t *timeline) addLocked(e eventView) {
	list := &t.others
	if e.Stream != "" {
		list = &t.streams
	}
	if len(*list) == eventsKept {
		*list = slices.Delete(*list, 0, 1)
	}
	*list = append(*list, e)
	for _, live := range t.followers {
		select {
		case live <- e:
		default:
			t.leaveLocked(live) // it lost events
		}
	}
}

// follow returns what is remembered, oldest first, and a channel of what comes after it. That
// is closed by leave, or when events were lost.
func (t *timeline) follow() (recent []eventView, live <-chan eventView) {
	t.mu.Lock()
	defer t.mu.Unlock()
	recent = slices.Concat(t.streams, t.others)
	slices.SortStableFunc(recent, func(a, b eventView) int { return a.At.Compare(b.At) })
	events := make(chan eventView, followerLag)
	t.followers[events] = events
	if t.elsewhere {
		t.leaveLocked(events)
	}
	return recent, events
}

func (t *timeline) leave(live <-chan eventView) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leaveLocked(live)
}

func (t *timeline) leaveLocked(live <-chan eventView) {
	if own, ok := t.followers[live]; ok {
		delete(t.followers, live)
		close(own)
	}
}

// interrupt has all who follow begin anew: events were lost before they came here.
func (t *timeline) interrupt() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for live := range t.followers {
		t.leaveLocked(live)
	}
}

// end has all who follow come again, from now on.
func (t *timeline) end() {
	t.mu.Lock()
	t.elsewhere = true
	t.mu.Unlock()
	t.interrupt()
}

// look notes what is other than before: who leads, and which peers are there.
func (t *timeline) look(leader string, peers map[string]string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var news []eventView
	if leader != t.leader {
		news = append(news, leaderEvent(leader))
	}
	if t.peers != nil {
		news = append(news, peerEvents(t.peers, peers)...)
	}
	t.leader, t.peers = leader, peers
	for _, e := range news {
		t.addLocked(e)
	}
}

// peerEvents compares two maps of peer states.
func peerEvents(before, now map[string]string) (events []eventView) {
	for _, name := range slices.Sorted(maps.Keys(now)) {
		if now[name] != before[name] {
			events = append(events, eventView{At: time.Now(), Kind: "peer-" + now[name], Peer: name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if _, known := now[name]; !known && before[name] != "left" {
			events = append(events, eventView{At: time.Now(), Kind: "peer-left", Peer: name, Reason: "not heard of any more"})
		}
	}
	return events
}

func leaderEvent(name string) eventView {
	if name == "" {
		return eventView{At: time.Now(), Kind: "leader-lost", Reason: "no majority, or an election"}
	}
	return eventView{At: time.Now(), Kind: "leader", Peer: name}
}

// Run remembers what happens until ctx ends.
func (s *Server) Run(ctx context.Context) error {
	ticker := ticks.Every(leaderPoll)
	defer ticker.Stop()
	events, cancel := s.config.Balancer.Events()
	defer func() { cancel() }()
	for {
		select {
		case <-ctx.Done():
			return nil
		case e, ok := <-events:
			if ok {
				s.timeline.add(viewEvent(e))
				continue
			}
			events = nil // we were too slow, or the balancer closes
		case <-ticker.C:
			_, _ = s.undecidedFor()
			s.timeline.look(s.config.Leader(), s.config.States())
			if events == nil {
				cancel()
				events, cancel = s.config.Balancer.Events()
				s.timeline.interrupt()
			}
		}
	}
}
