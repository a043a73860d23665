package admin

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
)

// eventView is an event as the API shows it.
type eventView struct {
	At     time.Time   `json:"at"`
	Kind   string      `json:"kind"`
	Stream string      `json:"stream,omitempty"`
	Origin lb.OriginID `json:"origin,omitempty"`
	From   lb.OriginID `json:"from,omitempty"`
	Peer   string      `json:"peer,omitempty"` // for leader and peer events
	Epoch  uint64      `json:"epoch,omitempty"`
	Reason string      `json:"reason,omitempty"`

	Display    string `json:"display,omitempty"`
	OriginName string `json:"origin_name,omitempty"`
	FromName   string `json:"from_name,omitempty"`

	// The stream's state when the event was sent; not in a history.
	Source string     `json:"source,omitempty"`
	Copies []copyView `json:"copies,omitempty"`
}

// viewLiveEvent adds the state that a subscriber cannot derive from events.
func (s *Server) viewLiveEvent(e lb.Event) eventView {
	v := s.viewEvent(e)
	p, _, _ := s.config.Balancer.Lookup(e.Stream)
	v.Source = sourceOf(p)
	v.Copies = viewCopies(p, s.nameOf)
	return v
}

func (s *Server) viewEvent(e lb.Event) eventView {
	v := eventView{At: e.At, Kind: string(e.Kind), Origin: e.Origin, From: e.From, Epoch: e.Generation, Reason: e.Reason}
	v.OriginName = s.nameOf(e.Origin)
	v.FromName = s.nameOf(e.From)
	if !e.Stream.IsZero() {
		v.Stream = e.Stream.String()
		v.Display = e.Stream.Short()
	}
	if isPlannedMove(e) { // scripts know one kind for it
		v.Kind = string(lb.StreamMoved)
		v.Reason = "by operator"
	}
	if p, _, _ := s.config.Balancer.Lookup(e.Stream); e.Kind == lb.StreamMoved && p.Found() && p.Generation == e.Generation {
		v.Reason = "found at the origin" // the command that older peers can read has no reason of its own
	}
	return v
}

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
