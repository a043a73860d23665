package webrtc

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"unicode"

	pion "github.com/pion/webrtc/v4"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/hop"
	"srsx/proxy/webrtc/fanout"
	"srsx/proxy/webrtc/sdp"
)

// layerParameter selects a simulcast layer.
const layerParameter = "layer"

// Edge terminates WebRTC for viewers, so that they share one upstream session per stream.
type Edge struct {
	opener proxy.Opener
	api    *pion.API
}

// NewEdge returns an edge for a [Config]. opener finds upstream.
func NewEdge(opener proxy.Opener) (*Edge, error) {
	api, err := newPlayerAPI()
	return &Edge{opener: opener, api: api}, err
}

func (s *Server) newPulls() *edge.Pulls[*source] {
	c := s.config
	return edge.NewPulls(edge.PullConfig{
		Opener: c.Edge.opener, Protocol: lb.RTC, Query: c.UpstreamQuery, Kind: "webrtc", Monitor: c.Monitor,
	}, func(edge.Request) (*source, error) { return &source{server: s, Stream: fanout.New()}, nil })
}

// viewer is a relay.Endpoint that holds a share of a pull.
type viewer struct {
	*fanout.Viewer

	share *edge.Subscription[*source]
}

// Run reports upstream's reason if the stream ends.
func (v viewer) Run(send func(b []byte, out *datagram.Sender)) error {
	err := v.Viewer.Run(send)
	if errors.Is(err, fanout.ErrEnded) {
		err = v.share.Reason()
	}
	return err
}

func (v viewer) Close() {
	v.Viewer.Close()
	v.share.Leave()
}

// canShare reports whether a pull can serve the client. An edge always encrypts and never starts
// DTLS, and a WHEP query cannot name every stream.
func (o *offer) canShare() bool {
	return !o.publish && !o.asksForPlainMedia() && !bytes.Contains(o.sdp, []byte("a=setup:passive")) && o.fitsQuery()
}

// asksForPlainMedia reports whether the query turns off SRS's encryption.
func (o *offer) asksForPlainMedia() bool {
	query := urltext.SRSQuery(o.request.URL.RawQuery)
	return query["encrypt"] == "false" || query["dtls"] == "false"
}

// fitsQuery reports whether SRS finds the stream's name in a query. Each of = , ; and & ends a value.
// SRS 7.0.128 takes letters outside ASCII only in its JSON API.
func (o *offer) fitsQuery() bool {
	name := o.target.Upstream.App + o.target.Upstream.Name
	needsJSON := o.jsonAPI && strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII })
	return !needsJSON && !strings.ContainsAny(name, "=,;&")
}

// pullRequest leaves out the parameters that concern only this viewer's connection. SRS sends
// only the codecs that the query names, so each choice has its own pull.
func (o *offer) pullRequest() edge.Request {
	r := o.request
	codecs := ""
	own := []string{"codec", "vcodec", "acodec"}
	for _, name := range own {
		if value := urltext.SRSQuery(r.URL.RawQuery)[name]; value != "" {
			codecs = join(codecs, name+"="+value)
		}
	}
	own = append(own, "eip", "candidate", "encrypt", "dtls")
	query := without(withoutReserved(o.target.Query), append(own, "app", "stream", layerParameter)...)
	authorization := r.Header.Get("Authorization")
	if streamkey.Find(authorization) != "" {
		authorization = "" // one viewer's stream key must not open the stream to all who share the pull
	}
	return edge.Request{
		Stream: o.target.Stream, Upstream: o.target.Upstream, Variant: codecs, Client: o.client,
		Query: urltext.PullQuery(query, o.target.Upstream.VHost),
		Hops:  r.Header.Get(hop.Header), Authorization: authorization,
	}
}

// answerFromEdge joins the viewer to the stream's pull and answers its offer locally.
func (s *Server) answerFromEdge(w http.ResponseWriter, o *offer, session proxy.Session) error {
	r := o.request
	identity, err := s.identity()
	if err != nil {
		return err
	}
	share, err := s.pulls.Join(r.Context(), session.Permit(), o.pullRequest(), func(*source) (leave func(), err error) { return func() {}, nil })
	if err != nil {
		return err
	}
	defer panics.Unwind(func(error) { share.Leave() })
	credentials := sdp.NewCredentials()
	v, text, err := share.Stream().Join(o.sdp, r.URL.Query().Get(layerParameter), identity, credentials)
	if err != nil {
		share.Leave()
		return err
	}
	t := o.ticket(credentials, lb.Origin{})
	err = s.Expect(t, session, viewer{v, share})
	if err != nil {
		return err
	}
	answer := sdp.WithCandidates([]byte(text), o.candidates)
	if o.jsonAPI {
		w.Header().Set("Content-Type", "application/json")
		writeBody(w, http.StatusOK, s.ownEnvelope(t.ID, answer))
		return nil
	}
	s.setEndpointLocation(w.Header(), o, t)
	w.Header().Set("Content-Type", "application/sdp")
	writeBody(w, http.StatusCreated, answer)
	return nil
}
