package webrtc

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet"
	"srsx/proxy/media/describe"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/transport/hop"
	"srsx/proxy/webrtc/ingest"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// offer is a request for a new session, in any of the APIs.
type offer struct {
	call

	request    *http.Request
	client     netip.AddrPort
	target     identify.Target
	keyID      string      // of its stream key, if it has one
	grant      proxy.Grant // once it is admitted
	viewer     string      // its id, if it has one
	sdp        []byte
	envelope   envelope        // JSON API only
	candidates []sdp.Candidate // ours, for the answer

	// Of a publisher. One of them is set.
	terminable *ingest.Offer
	whyRelayed string
}

// serveOffer admits a client and answers its offer. On success the relay owns the session.
func (s *Server) serveOffer(w http.ResponseWriter, r *http.Request, c call) error {
	arrived := time.Now()
	o, err := s.readOffer(w, r, c)
	if err != nil {
		return err
	}
	o.candidates, err = s.candidatesFor(r.Context(), r)
	if err != nil {
		return err
	}
	shared := s.pulls != nil && o.canShare()
	if c.publish {
		o.terminable, o.whyRelayed = s.terminable(o)
	}
	request := o.target.Request()
	request.Protocol = lb.RTC
	request.Kind = proxy.Kind(relay.SessionKind(c.publish))
	request.Publish = c.publish
	request.Client = o.client
	request.Connected = arrived
	request.Shared = shared
	request.Movable = o.terminable != nil
	request.WhyRelayed = o.whyRelayed
	request.Page = r.Referer()
	request.UserAgent = proxy.NewUserAgent(r.UserAgent())
	request.Viewer = o.viewer
	request.FromPeer = o.isFromPeer()
	_, request.Pass = hop.CutPass(r.Header.Get(hop.Header))
	request.TcURL = o.tcURL()
	request.KeyID = o.keyID
	request.Bearer = bearerOf(o.request)
	request.Authorization = o.request.Header.Get("Authorization")
	request.Login = request.Authorization
	session, err := s.config.Opener.Open(context.WithoutCancel(r.Context()), request)
	if err != nil {
		return err
	}
	defer panics.Unwind(session.End)
	o.grant = session.Permit().Grant()

	answer := s.answerFromOrigin
	if shared {
		answer = s.answerFromEdge
	} else if o.terminable != nil {
		answer = s.answerAsOrigin
	}
	err = answer(w, o, session)
	if err != nil {
		session.End(err) // a no-op if the relay has ended it
	}
	return err
}

// tcURL returns the JSON API's streamurl without the name. WHIP and WHEP have none.
func (o *offer) tcURL() string {
	text := o.envelope.text("streamurl")
	return text[:max(0, strings.LastIndexByte(text, '/'))]
}

// bearerOf returns the token of RFC 9725 section 4.7.1, or "".
func bearerOf(r *http.Request) string {
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

func (s *Server) readOffer(w http.ResponseWriter, r *http.Request, c call) (*offer, error) {
	body, err := s.readBody(w, r)
	if err != nil {
		return nil, err
	}
	o := &offer{call: c, request: r, client: s.config.Trusted.ClientOf(r), sdp: body}
	if c.jsonAPI {
		o.envelope, err = parseEnvelope(body)
		if err != nil {
			return nil, err
		}
		o.sdp = []byte(o.envelope.text("sdp"))
	}
	err = sdp.Check(o.sdp)
	if err != nil {
		return nil, err
	}
	o.takeStreamKey(r.Context(), s.config.Keys)
	if c.jsonAPI {
		o.target, err = s.config.VHosts.Identify(identify.StreamURL(o.envelope.text("streamurl")))
	} else {
		o.target, err = s.targetOf(o.request, c)
	}
	o.viewer = s.config.ViewerID.Find(o.target.Query)
	return o, err
}

func (o *offer) isFromPeer() bool { return o.request.Header.Get(hop.Header) != "" }

// answerFromOrigin forwards the offer, and returns the origin's answer with our candidates.
func (s *Server) answerFromOrigin(w http.ResponseWriter, o *offer, session proxy.Session) error {
	resp, err := s.askOrigin(o, session, sdp.WithoutAddresses(o.sdp))
	if !o.publish {
		err = s.advise(o.request.Context(), session.Origin(), o.target.Stream, resp, err)
	}
	if err != nil {
		return err
	}
	switch {
	case !resp.ok():
		session.End(fmt.Errorf("origin answers %d: %w", resp.status, proxy.ErrRefused))
	case o.jsonAPI:
		err = s.acceptJSON(o, session, resp)
	default:
		err = s.acceptSDP(w.Header(), o, session, resp)
	}
	if err == nil {
		resp.write(w)
	}
	return err
}

// askOrigin sends the client's request to the session's origin, with another description.
func (s *Server) askOrigin(o *offer, session proxy.Session, description []byte) (*response, error) {
	r := *o.request
	if !o.jsonAPI {
		r.Host = s.config.VHosts.OriginAuthority(r.Host, o.target.Query)
	}

	return s.sendOffer(&r, session, s.originBody(o, description), func(origin lb.Origin, d kind.Dialect) endpoint {
		return s.originTarget(o, origin, d)
	})
}

func (s *Server) originBody(o *offer, body []byte) []byte {
	if !o.jsonAPI {
		return body
	}
	// Accept clientip only from a direct, trusted caller: a proxy forwards whatever its client wrote.
	r := o.request
	if o.envelope.text("clientip") == "" || inet.IsForwarded(r) || !s.config.Trusted.Contains(inet.PeerOf(r).Addr()) {
		o.envelope.set("clientip", o.client.Addr().String())
	}
	if s.config.HidesClients {
		o.envelope.set("clientip", "")
	}

	message := maps.Clone(o.envelope)
	maps.DeleteFunc(message, func(name string, _ json.RawMessage) bool { return strings.EqualFold(name, "streamurl") })
	message.set("streamurl", s.config.VHosts.OriginStreamURL(identify.StreamURL(o.envelope.text("streamurl")), o.target))

	return message.withSDP(body)
}

// originTarget returns an offer's path and query at an origin. SRS lets us choose the ICE
// credentials for WHIP and WHEP, so it gets a ufrag by which any peer can route the media.
func (s *Server) originTarget(o *offer, origin lb.Origin, d kind.Dialect) endpoint {
	stream := o.target.Stream
	direction := relay.SessionKind(o.publish)
	query := s.config.VHosts.OriginWHIPQuery(withoutReserved(o.request.URL.RawQuery))

	if o.jsonAPI {
		return endpoint{jsonPath(o.publish), query}
	}

	path, queryOfSRS := pathOfSRS(direction, o.target.Upstream, query)
	own := ownPath(d, direction, stream.VHost, o.target.Upstream)
	switch {
	case own != "" && o.streamPath != "":
		return endpoint{own, query}
	case own != "": // such an origin may name its streams as SRS does
		return endpoint{own, queryOfSRS}
	}

	route := relay.RouteOf(fingerprint.Of(origin.ID, origin.Incarnation).Short(), stream, o.publish, o.grant)
	key := s.routeKey()
	ufrag, password := key.Make(route, time.Now().Add(sessionTTL))

	return endpoint{path, join(queryOfSRS, "ice-ufrag="+ufrag+"&ice-pwd="+password)}
}

// acceptSDP hands a WHIP or WHEP session to the relay, and rewrites the answer and its Location.
func (s *Server) acceptSDP(header http.Header, o *offer, session proxy.Session, resp *response) error {
	credentials, ok := sdp.CredentialsOf(resp.body)
	if !ok {
		return errAnswer
	}
	t := o.ticketAt(session.Origin(), credentials, resp.body)
	t.Resource = resp.resource()
	if err := s.Expect(t, session, nil); err != nil {
		return err
	}
	res := resource{origin: t.Incarnation, id: t.ID, stream: t.Stream, publish: t.Publish}
	switch {
	case resp.header.Get("ETag") == "" && isAtSRS(t.Resource) && firstUfrag(t.Resource) != "":
		s.setOwnLocation(header, o, res, t.Resource)
	case t.Resource != "":
		header.Set("Location", o.base+s.location(res, t.Resource))
	}
	resp.body = sdp.WithCandidates(resp.body, o.candidates)
	return nil
}

// ticketAt returns the ticket of a session that an origin has answered.
func (o *offer) ticketAt(origin lb.Origin, credentials sdp.Credentials, answer []byte) relay.Ticket {
	t := o.ticket(credentials, origin)
	if o.publish {
		t.Formats = describe.FormatsOf(answer)
	}
	return t
}

func (o *offer) ticket(credentials sdp.Credentials, origin lb.Origin) relay.Ticket {
	t := relay.NewTicket(credentials, origin, o.publish)
	t.Stream = o.target.Stream
	t.Client = o.client
	t.Grant = o.grant
	t.UserAgent = proxy.NewUserAgent(o.request.UserAgent())
	t.Viewer = o.viewer
	t.FromPeer = o.isFromPeer()
	t.WhyRelayed = o.whyRelayed

	if !o.publish {
		t.Query = o.target.Query
		t.Bearer = bearerOf(o.request)
		t.Authorization = o.request.Header.Get("Authorization")
		t.LacksApp = o.target.LacksApp
	}

	return t
}
