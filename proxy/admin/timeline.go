package admin

import (
	"slices"
	"sync"
	"sync/atomic"
)

const (
	maxRecent  = 200  // events of streams, and as many others
	maxBacklog = 1024 // events that a subscriber may fall behind
)

// timeline stores recent events and sends new ones to subscribers.
type timeline struct {
	closed atomic.Bool // new subscribers get only the recent events

	mu          sync.Mutex // guards the fields below
	streams     []eventView
	others      []eventView // separate, so that placements do not push out an election
	subscribers []chan eventView
}

func (t *timeline) add(events ...eventView) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range events {
		list := &t.others
		if e.Stream != "" {
			list = &t.streams
		}
		*list = append(*list, e)
		if len(*list) > maxRecent {
			*list = (*list)[1:]
		}
		t.subscribers = slices.DeleteFunc(t.subscribers, func(live chan eventView) (tooSlow bool) {
			select {
			case live <- e:
				return false
			default:
				close(live)
				return true
			}
		})
	}
}

// subscribe returns the recent events, oldest first, and a channel for all later ones.
// The channel is closed if an event is lost.
func (t *timeline) subscribe() (recent []eventView, live chan eventView) {
	t.mu.Lock()
	defer t.mu.Unlock()
	recent = slices.Concat(t.streams, t.others)
	slices.SortStableFunc(recent, func(a, b eventView) int { return a.At.Compare(b.At) })
	live = make(chan eventView, maxBacklog)
	if t.closed.Load() {
		close(live)
	} else {
		t.subscribers = append(t.subscribers, live)
	}
	return recent, live
}

func (t *timeline) unsubscribe(live chan eventView) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.subscribers = slices.DeleteFunc(t.subscribers, func(other chan eventView) bool { return other == live })
}

func (t *timeline) dropAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, live := range t.subscribers {
		close(live)
	}
	t.subscribers = nil
}
