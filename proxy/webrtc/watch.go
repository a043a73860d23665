package webrtc

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"srsx/proxy"
	"srsx/proxy/datagram"
	"srsx/proxy/edge"
	"srsx/proxy/identify"
	"srsx/proxy/webrtc/fanout"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// layerParameter names the layer that a viewer wants, of a stream that has several.
const layerParameter = "layer"

// watching is a viewer with its part in what this peer fetches.
type watching struct {
	*fanout.Viewer

	share *edge.Share[*fetched]
}

var _ relay.Endpoint = watching{}

// Run is the viewer's, but for the reason of an end that comes from upstream.
func (w watching) Run(send func(b []byte, out *datagram.Sender)) error {
	err := w.Viewer.Run(send)
	if errors.Is(err, fanout.ErrEnded) {
		err = w.share.Reason()
	}
	return err
}

// Close ends the viewer.
func (w watching) Close() {
	w.Viewer.Close()
	w.share.Leave()
}

// watch has a viewer share what this peer fetches. It returns the answer to its offer
// and what names its session.
func (s *Server) watch(r *http.Request, c call, target identify.Target, offer []byte, ours []sdp.Candidate) (answer []byte, id string, err error) {
	session, err := s.open(r, c, target)
	if err != nil {
		return nil, "", err
	}
	ask := s.askOfViewer(r, target)
	share, err := s.pulls.Join(r.Context(), ask, func(*fetched) (leave func(), err error) { return func() {}, nil })
	if err != nil {
		session.End(err)
		return nil, "", err
	}
	viewer, text, err := share.Stream().Join(offer, r.URL.Query().Get(layerParameter), s.config.Edge.identity)
	if err != nil {
		share.Leave()
		session.End(err)
		return nil, "", err
	}
	own := viewer.Credentials()
	err = s.ExpectAt(relay.Ticket{ //nolint:contextcheck // the session outlives the request
		ID: own.Ufrag, Ufrag: own.Ufrag, Password: own.Password, Stream: ask.Stream, Kind: c.kind(), Client: ask.Client,
	}, session, watching{viewer, share})
	return sdp.WithCandidates([]byte(text), ours), own.Ufrag, err
}

// serveViewer answers a WHEP offer by this peer itself.
func (s *Server) serveViewer(w http.ResponseWriter, r *http.Request, c call, wanted identify.Target, offer []byte, ours []sdp.Candidate) error {
	answer, id, err := s.watch(r, c, wanted, offer, ours)
	if err != nil {
		return err
	}
	target := "/rtc/v1/whep/?session=" + url.QueryEscape(id)
	hint := s.config.Secret().sign(resource{id: id, stream: wanted.Stream}, target, time.Now())
	h := w.Header()
	h.Set("Location", target+"&"+hintParameter+"="+hint)
	h.Set("Content-Type", "application/sdp")
	h.Set("Content-Length", strconv.Itoa(len(answer)))
	w.WriteHeader(http.StatusCreated)
	_, _ = w.Write(answer)
	return nil
}

// isOurs reports whether a resource is the session of a viewer that a peer serves by
// itself.
func (r resource) isOurs() bool { return r.origin == proxy.Fingerprint{} }

var errElsewhere = errors.New("session is at another peer")

// serveOwnResource changes or ends the session of a viewer.
func (s *Server) serveOwnResource(w http.ResponseWriter, r *http.Request, res resource, body []byte) error {
	if r.Method == http.MethodDelete {
		s.End(res.id)
		w.WriteHeader(http.StatusOK)
		return nil
	}
	if _, restarts := sdp.CredentialsOf(body); !restarts {
		w.WriteHeader(http.StatusNoContent) // we learn where the client is by its checks
		return nil
	}
	ours, err := s.candidatesFor(r.Context(), r)
	if err != nil {
		return err
	}
	own := fanout.NewCredentials()
	if !s.RestartLocal(res.id, own.Ufrag, own.Password) {
		return errElsewhere
	}
	fragment := fmt.Appendf(nil, "a=ice-lite\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\n%s", own.Ufrag, own.Password, firstMedia(body))
	fragment = sdp.WithCandidates(fragment, ours)
	w.Header().Set("Content-Type", "application/trickle-ice-sdpfrag")
	w.Header().Set("Content-Length", strconv.Itoa(len(fragment)))
	_, _ = w.Write(fragment)
	return nil
}

// firstMedia returns the lines of a fragment by which candidates find their media.
func firstMedia(fragment []byte) string {
	media, mid := "", ""
	for line := range strings.Lines(string(fragment)) {
		line = strings.TrimRight(line, "\r\n")
		if media == "" && strings.HasPrefix(line, "m=") {
			media = line + "\r\n"
		}
		if media != "" && mid == "" && strings.HasPrefix(line, "a=mid:") {
			mid = line + "\r\n"
		}
	}
	return media + mid
}
