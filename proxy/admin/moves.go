package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
)

// copyView is a further origin of a placement.
type copyView struct {
	Origin     lb.OriginID `json:"origin"`
	OriginName string      `json:"origin_name"`
	State      string      `json:"state"`
	Replaces   lb.OriginID `json:"replaces,omitempty"` // during a move
	Since      time.Time   `json:"since"`
}

func viewCopies(p lb.Placement, nameOf func(lb.OriginID) string) (views []copyView) {
	for _, c := range p.Copies {
		views = append(views, copyView{c.Origin, nameOf(c.Origin), c.State.String(), c.Replaces, c.Since})
	}
	return views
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
func (s *Server) cannotMove(p lb.Placement, u usage) string {
	switch {
	case p.Found():
		return "it came to its origin without srsx"
	case u.Sessions > 0 && errors.Is(s.config.Balancer.CanMove(), lb.ErrOlderPeers):
		return "its clients must reconnect while a peer runs an older release"
	case u.FixedPublisher != "":
		return "its " + u.FixedPublisher + " publisher must reconnect"
	case u.FixedPlayers > 0:
		return fmt.Sprintf("%d of its players must reconnect", u.FixedPlayers)
	default:
		return ""
	}
}

// lastFailure describes the failure of a stream's latest move or copy, or returns "".
func (s *Server) lastFailure(p lb.Placement) (failure string) {
	var joining lb.OriginID
	for _, e := range s.config.Balancer.History(p.Stream) {
		switch {
		case e.Generation != p.Generation:
		case e.Kind == lb.CopyJoining:
			joining = e.Origin
		case e.Kind == lb.CopyDropped && e.Origin == joining:
			failure = s.nameOf(e.Origin) + " did not take it: " + e.Reason
		case e.Kind == lb.CopyLive, e.Kind == lb.StreamPromoted, e.Kind == lb.StreamPublished:
			joining = ""
			failure = ""
		}
	}
	return failure
}

// whyCopies continues an explanation with the further origins of a stream.
func (s *Server) whyCopies(p lb.Placement) (text string) {
	for _, c := range p.Copies {
		switch name := s.nameOf(c.Origin); {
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
	if failure := s.lastFailure(p); failure != "" {
		text += "; " + failure
	}
	return text
}

// warnOfOlderPeers adds what a request does instead while streams cannot move.
func (s *Server) warnOfOlderPeers(r *http.Request, effect string) {
	if err := s.config.Balancer.CanMove(); err != nil {
		warn(r, err.Error()+": "+effect)
	}
}

func warn(r *http.Request, text string) { *warningsOf(r) = append(*warningsOf(r), text) }

// foundOn returns the streams that came to an origin without srsx.
func (s *Server) foundOn(o lb.OriginStatus) (found []lb.Stream) {
	placements, _ := s.config.Balancer.List(lb.ListQuery{Origin: o.ID, Count: o.Streams})
	for _, p := range placements {
		if p.Found() {
			found = append(found, p.Stream)
		}
	}
	return found
}

// moveFindings reports what keeps streams from moving.
func (s *Server) moveFindings(origins []lb.OriginStatus) (findings []doctor.Finding) {
	for _, o := range origins {
		if o.State == lb.Draining && o.Evacuating && o.Streams > 0 {
			findings = append(findings, doctor.Finding{
				Check: "drain", Level: doctor.Warn, What: fmt.Sprintf("%s is not empty yet; streams left: %d", o.Name(), o.Streams),
				Do: "srsx plan drain " + s.argumentFor(o.Origin) + " shows which of them cannot move",
			})
		}
	}
	if err := s.config.Balancer.CanMove(); errors.Is(err, lb.ErrOlderPeers) {
		findings = append(findings, doctor.Finding{
			Check: "moves", Level: doctor.Warn, What: err.Error() + ": a drain moves no stream, and rules make no copies", Do: "upgrade all peers",
		})
	}
	return findings
}

// maxPlan bounds the streams in a drain plan, because planning blocks other decisions.
const maxPlan = 10000

// planDrain says where the streams of an origin would go, and changes nothing.
func (s *Server) planDrain(r *http.Request, id lb.OriginID) (object, error) {
	count, err := intParam(r, "count", maxPlan)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	shifts, err := s.config.Balancer.PlanDrain(ctx, id, min(count, maxPlan))
	if err != nil {
		return nil, fmt.Errorf("origin %q: %w", id, err)
	}
	s.warnOfOlderPeers(r, "a drain moves no stream")
	streams, takers := s.viewShifts(r.Context(), shifts)
	unplaceable := takers[""]
	delete(takers, "")
	o, _ := s.config.Balancer.Origin(id)
	return withData(object{
		"origin": id, "origin_name": o.Name(), "total": o.Streams, "takers": takers, "homeless": unplaceable, "streams": streams,
	}), nil
}

// viewShifts also counts the streams by destination.
func (s *Server) viewShifts(ctx context.Context, shifts []lb.Shift) (views []object, takers map[lb.OriginID]int) {
	const maxHistories = 100 // each one reads the whole journal
	streams := make([]lb.Stream, len(shifts))
	for i, shift := range shifts {
		streams[i] = shift.Stream
	}
	uses := s.usageOf(ctx, peerQuery{Streams: namesForQuery(streams)})
	nameOf := s.cachedNames()
	views = make([]object, len(shifts))
	takers = make(map[lb.OriginID]int)
	for i, shift := range shifts {
		p, _, _ := s.config.Balancer.Lookup(shift.Stream)
		if p.Found() {
			shift.To = ""
			shift.Reason = ""
		}
		reason := cmp.Or(shift.Reason, s.cannotMove(p, uses[shift.Stream.String()]))
		if reason == "" && i < maxHistories {
			reason = s.lastFailure(p)
		}
		views[i] = object{"stream": shift.Stream.String(), "display": shift.Stream.Short(), "to": shift.To, "to_name": nameOf(shift.To), "reason": reason}
		takers[shift.To]++
	}
	return views, takers
}
