package edgelink

import (
	"context"
	"fmt"
	"slices"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/gate/access"
)

// admit decides on a client of the edge.
func (l *link) admit(ctx context.Context, q admitQuestion) (verdict, error) {
	l.hub.questions.Inc()

	v, err := l.decide(ctx, &q)
	if err != nil {
		v = verdict{Refusal: proxy.RefusalOf(err), Cause: proxy.ReasonText(err)}
	}
	v.Stream = l.hub.protectionOf(q.Subject.Stream)

	return v, nil
}

func (l *link) decide(ctx context.Context, q *admitQuestion) (v verdict, err error) {
	c := &l.hub.config
	r, err := l.requestOf(&q.Subject, &q.Visitor)
	if err != nil {
		return v, err
	}

	err = l.hub.checkVHosts(&r)
	if err != nil {
		return v, err
	}

	if r.Protocol != lb.HTTP { // as these protocols do for this peer's own clients
		r.KeyID = c.Guard.Keys().Show(r.Query, r.TcURL, r.Bearer).ID
	}

	switch {
	case q.Step == playlistLink:
		v.Grant, err = c.Guard.GrantLink(r) //nolint:contextcheck // it waits a second at most
	case q.Step == wholeAdmission && !r.Publish:
		var admitted proxy.Admitted
		admitted, err = c.Gate.AdmitAtEdge(ctx, q.Visitor.ID, r)
		if err != nil {
			return v, err
		}

		v.Grant = admitted.Grant
		v.Show = admitted.Show
		v.Hooked = admitted.Hooked
	default:
		v.Grant, _, err = c.Gate.ExplainAccess(r)
	}

	if !r.Publish && !v.Grant.IsAuthenticated() && v.Show == "" && !l.hub.asksEach() {
		v.SharedFor = sharedFor
	}

	return v, err
}

func (l *link) requestOf(s *subject, v *visitor) (proxy.Request, error) {
	r, err := requestOf(s, v)
	r.Client = access.ClientBehind(l.addr, r.Client)
	r.AtEdge = &proxy.AtEdge{Name: l.token.Name, Players: max(v.Players, 0)}

	return r, err
}

// checkVHosts refuses a request that the edge has read with other vhosts than this peer has now.
func (h *Hub) checkVHosts(r *proxy.Request) error {
	vhosts := h.config.VHosts
	isListed := func(host string) bool { return vhosts.Of(host) != lb.DefaultVHost }
	if vhosts.Of(r.Stream.VHost) != r.Stream.VHost || slices.ContainsFunc(r.Unlisted, isListed) {
		return fmt.Errorf("%w: the vhosts have just changed", proxy.ErrNoDecision)
	}

	return nil
}

func (l *link) findKey(secret string) keyAnswer {
	l.hub.questions.Inc()
	key, _ := l.hub.config.Guard.Keys().Verify(secret) // zero after an error

	return keyAnswer{key.Stream, key.Publish}
}

// left tells the hooks of viewers that have left. An edge cannot report the end of a publisher.
func (l *link) left(all []departure) group.Nothing {
	for _, d := range firstOf(all, maxDepartures) {
		r, err := l.requestOf(&d.Subject, &d.Visitor)
		if err != nil || r.Publish || areTooMany(d.Hooked) {
			continue
		}

		r.KeyID = word(d.KeyID)
		used := proxy.Usage{BytesOut: max(d.Used.BytesOut, 0), Duration: max(d.Used.Duration, 0)}
		l.hub.config.Gate.LeaveAtEdge(d.Visitor.ID, r, d.Hooked, used)
	}

	return group.Nothing{}
}
