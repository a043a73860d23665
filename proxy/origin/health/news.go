package health

import (
	"context"

	"srsx/lb"
	"srsx/lb/group"
)

// An encoder's next attempt may reach any peer, so peers tell each other of refusals, and of the acceptances that
// follow. Unlike a failed dial, these say nothing about the path from one peer.

const (
	callRefusal = group.Call[encoderNews, group.Nothing](group.Refusal)

	maxNews = 100 // in one review, so that wrong keys cannot keep all peers busy
)

// encoderNews is [Refused] or [Accepted]. Peers exchange it as JSON.
type encoderNews struct {
	Origin     lb.OriginID
	Port       lb.Protocol
	Encoder    Encoder
	IsAccepted bool
}

// Listen lets the monitor hear the other peers of its Group.
func (m *Monitor) Listen() {
	callRefusal.Handle(m.Group, func(ctx context.Context, news encoderNews) (group.Nothing, error) {
		e := Event{Kind: Refused, Encoder: news.Encoder}
		if news.IsAccepted {
			e.Kind = Accepted
		}

		if o, isKnown := m.Fleet.Balancer().Origin(news.Origin); isKnown {
			m.Note(ctx, &o.Origin, news.Port, e)
		}

		return group.Nothing{}, nil
	})
}

// NoteEncoder is Note for [Refused] and [Accepted], which the other peers hear too.
func (m *Monitor) NoteEncoder(ctx context.Context, o *lb.Origin, protocol lb.Protocol, e Event) {
	if (e.Kind == Refused || m.hasRefusals()) && m.told.Add(1) <= maxNews {
		go m.tell(context.WithoutCancel(ctx), encoderNews{o.ID, protocol, e.Encoder, e.Kind == Accepted})
	}

	m.Note(ctx, o, protocol, e)
}

func (m *Monitor) tell(ctx context.Context, news encoderNews) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()

	callRefusal.Tell(ctx, m.Group.Others(), news)
}
