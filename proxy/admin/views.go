package admin

import (
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/quality"
)

// views describes placements and events as the API shows them.
type views struct {
	balancer lb.Balancer
	names    *originNames
}

// placementView is a placement as the API shows it.
type placementView struct {
	Stream     string            `json:"stream"`                // vhost/app/name, with percent escapes
	Display    string            `json:"display"`               // the stream's name for people, without the default vhost
	VHost      string            `json:"vhost"`                 // the stream's vhost, without escapes
	App        string            `json:"app"`                   // its app, without escapes
	Name       string            `json:"name"`                  // its name, without escapes
	Origin     lb.OriginID       `json:"origin"`                // the id of its primary origin
	OriginName string            `json:"origin_name"`           // the origin's name for people
	Epoch      uint64            `json:"epoch"`                 // identifies this placement; a later one has a higher number
	PlacedAt   time.Time         `json:"placed_at"`             // when the placement was made
	Publishing bool              `json:"publishing"`            // the stream has a publisher
	Sessions   int               `json:"sessions"`              // the number of its sessions at all peers
	Source     string            `json:"source"`                // srsx; origin for a stream that came without srsx; empty without a publisher
	Copies     []copyView        `json:"copies,omitempty"`      // its further origins
	CannotMove string            `json:"cannot_move,omitempty"` // what keeps it from moving with all its clients
	Freshness  *client.Freshness `json:"freshness,omitempty"`   // how current this peer's state is; omitted in lists
}

func (v *views) placement(p lb.Placement, nameOf func(lb.OriginID) string, u peers.Usage) placementView {
	return placementView{
		Stream: p.Stream.String(), Display: p.Stream.Short(), VHost: p.Stream.VHost, App: p.Stream.App, Name: p.Stream.Name,
		Origin: p.Origin, OriginName: nameOf(p.Origin), Epoch: p.Generation, PlacedAt: p.PlacedAt, Publishing: p.Publishing,
		Sessions: u.Sessions, Source: sourceOf(p), Copies: viewCopies(p, nameOf), CannotMove: v.cannotMove(p, u),
	}
}

// copyView is a further origin of a placement.
type copyView struct {
	Origin     lb.OriginID `json:"origin"`             // the origin's id
	OriginName string      `json:"origin_name"`        // the origin's name for people
	State      string      `json:"state"`              // joining, live or leaving
	Replaces   lb.OriginID `json:"replaces,omitempty"` // during a move, the id of the origin that this one replaces
	Since      time.Time   `json:"since"`              // when its state began
}

func viewCopies(p lb.Placement, nameOf func(lb.OriginID) string) (list []copyView) {
	for _, c := range p.Copies {
		list = append(list, copyView{c.Origin, nameOf(c.Origin), c.State.String(), c.Replaces, c.Since})
	}
	return list
}

// isPlannedMove reports whether a stream has reached its new origin in a move or a drain.
func isPlannedMove(e lb.Event) bool { return e.Kind == lb.StreamPromoted && e.Reason == "moved" }

// sourceOf says where a stream came from: srsx, origin, or "" without a publisher.
func sourceOf(p lb.Placement) string {
	switch {
	case p.Found():
		return "origin"
	case p.Publishing:
		return "srsx"
	default:
		return ""
	}
}

// cannotMove says what keeps a stream from moving with all its clients, or "".
func (v *views) cannotMove(p lb.Placement, u peers.Usage) string {
	switch {
	case p.Found():
		return "it came to its origin without srsx"
	case u.FixedPublisher != "":
		return "its " + u.FixedPublisher + " publisher must reconnect"
	case u.FixedPlayers > 0:
		return fmt.Sprintf("%d of its players must reconnect", u.FixedPlayers)
	default:
		return ""
	}
}

// lastFailure describes the failure of a stream's latest move or copy, or returns "".
func (v *views) lastFailure(p lb.Placement) (failure string) {
	const lateRefusal = 15 * time.Second // MediaMTX checks a password only after it has read the tracks
	var joining lb.OriginID
	var taken time.Time // by that origin; zero: not yet

	for _, e := range v.balancer.History(p.Stream) {
		if e.Generation != p.Generation {
			continue
		}

		isDropped := e.Kind == lb.CopyDropped
		switch {
		case e.Kind == lb.CopyJoining:
			joining = e.Origin
			taken = time.Time{}
		case e.Kind == lb.StreamPublished, isDropped && e.Reason == "moved" && !taken.IsZero():
			joining = ""
			failure = ""
		case e.Origin != joining:
			continue
		case e.Kind == lb.CopyLive, e.Kind == lb.StreamPromoted:
			taken = e.At
			failure = ""
		case isDropped && taken.IsZero():
			failure = v.names.of(e.Origin) + " did not take it: " + e.Reason
		case isDropped && e.At.Sub(taken) < lateRefusal:
			failure = v.names.of(e.Origin) + " did not keep it, and may have refused its publisher: " + e.Reason
		}
	}
	return failure
}

// whyCopies continues an explanation with the further origins of a stream.
func (v *views) whyCopies(p lb.Placement) (text string) {
	for _, c := range p.Copies {
		name := v.names.of(c.Origin)
		switch {
		case c.State == lb.Leaving:
			text += "; its players are leaving " + name
		case c.State == lb.Live:
			text += "; " + name + " has a copy"
		case c.Replaces != "":
			text += "; it moves to " + name + " at its next key frame"
		default:
			text += "; a copy is starting on " + name
		}
	}
	if failure := v.lastFailure(p); failure != "" {
		text += "; " + failure
	}
	return text
}

// eventView is an event as the API shows it.
type eventView struct {
	At     time.Time   `json:"at"`               // when it happened
	Kind   string      `json:"kind"`             // what happened, such as placed, moved or origin-down
	Stream string      `json:"stream,omitempty"` // vhost/app/name, with percent escapes
	Origin lb.OriginID `json:"origin,omitempty"` // the origin's id
	From   lb.OriginID `json:"from,omitempty"`   // the id of the origin that had the stream before
	Peer   string      `json:"peer,omitempty"`   // the peer's name, in events of leaders, peers, health and channels
	Epoch  uint64      `json:"epoch,omitempty"`  // the epoch of the placement
	Reason string      `json:"reason,omitempty"` // why it happened, for people

	Verdict quality.Verdict `json:"verdict,omitempty"` // the new verdict, in an event of health

	Input     string `json:"input,omitempty"`      // the channel's input after a switch
	FromInput string `json:"from_input,omitempty"` // the channel's input before a switch

	Display    string `json:"display,omitempty"`     // the stream's name for people, without the default vhost
	OriginName string `json:"origin_name,omitempty"` // the origin's name for people
	FromName   string `json:"from_name,omitempty"`   // the name of the origin From

	Source string     `json:"source,omitempty"` // the placement's source when the event was sent; not in a history
	Copies []copyView `json:"copies,omitempty"` // the placement's copies when the event was sent; not in a history
}

// liveEvent adds the state that a subscriber cannot derive from events.
func (v *views) liveEvent(e lb.Event) eventView {
	view := v.event(e)
	p, _, _ := v.balancer.Lookup(e.Stream)
	view.Source = sourceOf(p)
	view.Copies = viewCopies(p, v.names.of)
	return view
}

func (v *views) event(e lb.Event) eventView {
	view := eventView{At: e.At, Kind: string(e.Kind), Origin: e.Origin, From: e.From, Epoch: e.Generation, Reason: e.Reason}
	view.OriginName = v.names.of(e.Origin)
	view.FromName = v.names.of(e.From)
	if !e.Stream.IsZero() {
		view.Stream = e.Stream.String()
		view.Display = e.Stream.Short()
	}
	if isPlannedMove(e) { // scripts know one kind for it
		view.Kind = string(lb.StreamMoved)
		view.Reason = "by operator"
	}
	p, _, _ := v.balancer.Lookup(e.Stream)
	if e.Kind == lb.StreamMoved && p.Found() && p.Generation == e.Generation {
		view.Reason = "found at the origin" // the command in the log has no reason of its own
	}
	return view
}
