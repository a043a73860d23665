package webrtc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/permits"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/webrtc/ingest"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// terminable returns a publisher's offer if this peer can be its partner, or else why it must be relayed.
func (s *Server) terminable(o *offer) (terminable *ingest.Offer, whyNot string) {
	if !s.config.TerminatesWHIP {
		return nil, "-whip-terminate is off"
	}
	if o.asksForPlainMedia() {
		return nil, ingest.ErrPlain.Error()
	}

	terminable, err := ingest.ReadOffer(o.sdp)
	if err != nil {
		return nil, err.Error()
	}

	return terminable, ""
}

// answerAsOrigin asks the origin first, so that the encoder gets its refusal or its choice of codecs.
func (s *Server) answerAsOrigin(w http.ResponseWriter, o *offer, session proxy.Session) error {
	identity, err := s.identity()
	if err != nil {
		return err
	}

	caller := originCaller{server: s, offer: o, session: session}
	publisher := ingest.NewPublisher(o.terminable, identity, session, caller)
	resp, err := s.askOrigin(o, session, publisher.Offer())
	if err != nil {
		return err
	}

	accepted, err := caller.read(resp)
	if err != nil {
		session.End(err)
		resp.write(w)
		return nil
	}

	credentials := sdp.NewCredentials()
	answer, err := publisher.Start(accepted, credentials)
	if err != nil {
		return fmt.Errorf("%w: %w", errAnswer, err)
	}

	t := o.ticket(credentials, lb.Origin{})
	err = s.Expect(t, session, publisher)
	if err != nil {
		return err
	}

	resp.body = sdp.WithCandidates(answer, o.candidates)
	if o.jsonAPI {
		resp.body = s.ownEnvelope(t.ID, resp.body)
	} else {
		s.setEndpointLocation(w.Header(), o, t)
	}

	for _, name := range []string{"ETag", "Accept-Patch", "ID"} { // of the session at the origin
		resp.header.Del(name)
	}
	resp.write(w)
	go s.warnIfSilent(session.Context(), publisher, t)

	return nil
}

// warnIfSilent names the cause if an encoder's UDP goes astray. The encoder itself sees only a timeout.
func (s *Server) warnIfSilent(ctx context.Context, publisher *ingest.Publisher, t relay.Ticket) {
	const patience = 5 * time.Second

	if jobs.Sleep(ctx, patience) && !publisher.HasMedia() {
		s.config.Log.WarnContext(ctx, "no media from a WHIP encoder", "stream", t.Stream.String(), "client", t.Client.String(),
			"hint", "with -whip-terminate, its UDP must reach the peer that got its offer: check the firewall and -rtc-candidate")
	}
}

// originCaller repeats an encoder's request at origins, with its query, its token and its address. It implements
// [ingest.Signaller].
type originCaller struct {
	server  *Server
	offer   *offer
	session proxy.Session
}

func (c originCaller) Publish(ctx context.Context, origin lb.Origin, description []byte) (ingest.Answer, error) {
	o := *c.offer
	o.request = o.request.WithContext(ctx)
	o.envelope = maps.Clone(o.envelope)

	resp, err := c.server.askOrigin(&o, follow.At(c.session, origin), description)
	switch {
	case err == nil:
		return c.read(resp)
	case isDialError(err), errors.Is(err, errTimeout):
		return ingest.Answer{}, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	default:
		return ingest.Answer{}, err
	}
}

// read fails with [proxy.ErrRefused] unless the origin has accepted the offer.
func (c originCaller) read(resp *response) (ingest.Answer, error) {
	if !resp.ok() {
		return ingest.Answer{}, fmt.Errorf("origin answers %d: %w", resp.status, proxy.ErrRefused)
	}
	if !c.offer.jsonAPI {
		return ingest.Answer{SDP: resp.body, Resource: resp.resource()}, nil
	}

	var reply envelope
	if json.Unmarshal(resp.body, &reply) != nil || reply.text("sdp") == "" {
		return ingest.Answer{}, fmt.Errorf("origin answers code %s: %w", reply["code"], proxy.ErrRefused)
	}

	return ingest.Answer{SDP: []byte(reply.text("sdp"))}, nil
}

func (c originCaller) Delete(origin lb.Origin, resource string) {
	if resource == "" || isTranslated(resource) {
		return
	}

	go func() {
		defer panics.Recover(nil)

		r := c.offer.request.Clone(context.Background())
		r.Method = http.MethodDelete
		path, query, _ := strings.Cut(resource, "?")
		_, _ = c.server.forward(r.Context(), permits.Probe(), r, origin, path, query, nil) // close_notify has told it too
	}()
}
