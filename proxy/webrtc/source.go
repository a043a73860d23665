package webrtc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pion/interceptor"
	"github.com/pion/rtcp"
	pion "github.com/pion/webrtc/v4"
	"golang.org/x/time/rate"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/media/describe"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/hop"
	"srsx/proxy/webrtc/fanout"
	"srsx/proxy/webrtc/sdp"
)

const maxPacket = 1500 // Ethernet MTU

var errUpstreamEnded = errors.New("upstream ended the session")

// source is a stream that an edge plays from upstream by WHEP.
type source struct {
	*fanout.Stream

	server *Server
	tracks trackWatch
}

// Close implements edge.Stream.
func (s *source) Close() { s.End() }

// Fetch implements edge.Stream.
func (s *source) Fetch(ctx context.Context, session proxy.Session, ask edge.Request, progress edge.Progress) error {
	pc, err := s.server.config.Edge.api.NewPeerConnection(pion.Configuration{})
	if err != nil {
		return fmt.Errorf("play at upstream: %w", err)
	}
	var resourceURL string
	defer func() { //nolint:contextcheck // ctx may have ended
		_ = pc.GracefulClose() // first, so that media stops even if DELETE is slow
		if resourceURL != "" {
			s.server.endUpstream(resourceURL, ask)
		}
	}()
	offer, err := createOffer(pc)
	if err != nil {
		return fmt.Errorf("offer: %w", err)
	}
	answer, resourceURL, err := s.server.offerUpstream(ctx, session, ask, offer)
	if err != nil {
		return err
	}
	codecs, err := fanout.NegotiatedCodecs(offer, answer)
	if err != nil {
		return err
	}
	s.Begin(codecs)
	s.tracks.begin()
	progress.Accepted()
	return s.play(ctx, pc, answer, session, progress.FirstMedia)
}

// endUpstream deletes a pull's resource. It waits only briefly, because the origin may hang while
// viewers wait for the next one.
func (s *Server) endUpstream(resourceURL string, ask edge.Request) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer panics.Recover(nil)
		s.deleteResource(resourceURL, ask.Authorization, ask.Stream)
	}()
	select {
	case <-done:
	case <-time.After(deleteWait):
	}
}

// createOffer does not wait for candidates: upstream learns our address from our checks.
func createOffer(pc *pion.PeerConnection) ([]byte, error) {
	for _, media := range []pion.RTPCodecType{pion.RTPCodecTypeAudio, pion.RTPCodecTypeVideo} {
		t, err := pc.AddTransceiverFromKind(media, pion.RTPTransceiverInit{Direction: pion.RTPTransceiverDirectionRecvonly})
		if err != nil {
			return nil, err
		}
		// Without RTX, upstream repeats a lost packet as it was. Origins built on pion give an RTX
		// packet its layer's own RID (against RFC 8852), and it would then replace that layer.
		isRTX := func(c pion.RTPCodecParameters) bool { return c.MimeType == pion.MimeTypeRTX }
		err = t.SetCodecPreferences(slices.DeleteFunc(slices.Clone(t.Receiver().GetParameters().Codecs), isRTX))
		if err != nil {
			return nil, err
		}
	}
	offer, err := pc.CreateOffer(nil)
	if err != nil {
		return nil, err
	}
	return []byte(offer.SDP), pc.SetLocalDescription(offer)
}

// play feeds the stream until the connection or ctx ends. It calls onMedia at the first track.
func (s *source) play(ctx context.Context, pc *pion.PeerConnection, answer []byte, session proxy.Session, onMedia func()) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	firstTrack := make(chan struct{}, 1)
	observer := &pullObserver{session: session, formats: describe.FormatsOf(answer)}
	var once sync.Once
	pc.OnTrack(func(track *pion.TrackRemote, receiver *pion.RTPReceiver) {
		defer panics.Recover(end)
		once.Do(func() { firstTrack <- struct{}{} })
		go func() {
			defer panics.Recover(end)
			s.readReports(track, receiver)
		}()
		s.readMedia(track, observer)
	})
	pc.OnConnectionStateChange(func(state pion.PeerConnectionState) {
		switch state {
		case pion.PeerConnectionStateDisconnected, pion.PeerConnectionStateFailed:
			end(edge.ErrSilent)
		case pion.PeerConnectionStateClosed:
			end(errUpstreamEnded)
		default:
		}
	})
	if err := acceptAnswer(ctx, pc, answer); err != nil {
		return fmt.Errorf("answer of upstream: %w", err)
	}
	keyFrames := rate.Sometimes{Interval: keyFrameInterval}
	ticker := time.NewTicker(trackTick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			if pc.ConnectionState() != pion.PeerConnectionStateConnected {
				continue
			}

			if err := s.tracks.tick(); err != nil {
				return err
			}
		case <-firstTrack:
			onMedia()
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.KeyFrames():
			keyFrames.Do(func() { requestKeyFrame(pc) })
		}
	}
}

func requestKeyFrame(pc *pion.PeerConnection) {
	for _, receiver := range pc.GetReceivers() {
		for _, track := range receiver.Tracks() { // one for each layer
			if track.Kind() == pion.RTPCodecTypeVideo && track.SSRC() != 0 {
				_ = pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(track.SSRC())}}) // fails only after the session ended
			}
		}
	}
}

func kindOf(media pion.RTPCodecType) fanout.Kind {
	if media == pion.RTPCodecTypeAudio {
		return fanout.Audio
	}
	return fanout.Video
}

func (s *source) readMedia(track *pion.TrackRemote, observer *pullObserver) {
	media := kindOf(track.Kind())
	b := make([]byte, maxPacket)
	for {
		n, _, err := track.Read(b)
		if err != nil {
			return
		}

		freeze.Await()

		observer.note(b[:n])
		s.tracks.note(media)
		s.Write(media, track.RID(), b[:n])
	}
}

func (s *source) readReports(track *pion.TrackRemote, receiver *pion.RTPReceiver) {
	next := receiver.ReadRTCP
	if layer := track.RID(); layer != "" {
		next = func() ([]rtcp.Packet, interceptor.Attributes, error) { return receiver.ReadSimulcastRTCP(layer) }
	}
	for {
		packets, _, err := next()
		if err != nil {
			return
		}
		for _, p := range packets {
			if report, ok := p.(*rtcp.SenderReport); ok {
				s.Report(kindOf(track.Kind()), track.RID(), report.NTPTime, report.RTPTime)
			}
		}
	}
}

// offerUpstream sends a WHEP offer. It returns the answer and the resource URL, which may be empty.
func (s *Server) offerUpstream(ctx context.Context, session proxy.Session, ask edge.Request, offer []byte) (answer []byte, resource string, err error) {
	r := requestOf(ask).WithContext(ctx)
	own := s.config.VHosts.WithGuard(nil).OriginWHIPQuery(join(ask.Variant, ask.Query)) // others share it, so it is always escaped

	resp, err := s.sendOffer(r, session, offer, func(_ lb.Origin, d kind.Dialect) endpoint {
		if path := ownPath(d, "whep", ask.Stream.VHost, ask.Upstream); path != "" {
			return endpoint{path, own}
		}
		path, query := pathOfSRS("whep", ask.Upstream, own)
		return endpoint{path, query}
	})
	err = s.advise(ctx, session.Origin(), ask.Stream, resp, err)
	if err != nil {
		return nil, "", err
	}
	if !resp.ok() {
		if bytes.Contains(resp.body, []byte(errHungUp.Reason)) { // from a peer in front of SRS
			return nil, "", errHungUp
		}
		return nil, "", resp.refusal()
	}
	origin := session.Origin()
	if target := resp.resource(); target != "" {
		resource = resourceAt(origin, target)
	}
	return reachable(resp.body, origin), resource, nil
}

// requestOf builds a request for a pull. One that viewers share names no client.
func requestOf(ask edge.Request) *http.Request {
	r := &http.Request{Method: http.MethodPost, Header: http.Header{}}
	if ask.Upstream.VHost != lb.DefaultVHost {
		r.Host = ask.Upstream.VHost
	}
	if ask.Client.IsValid() {
		r.RemoteAddr = ask.Client.String()
	}
	r.Header.Set("Content-Type", "application/sdp")
	for name, value := range map[string]string{"Authorization": ask.Authorization, hop.Header: ask.Hops} {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	return r
}

// reachable puts the origin's registered addresses into its answer. Its own candidates may work
// only on its host.
func reachable(answer []byte, o lb.Origin) []byte {
	var list []sdp.Candidate
	for _, endpoint := range o.Endpoints.RTC {
		network, text, _ := strings.Cut(endpoint, "://")
		if addr, err := netip.ParseAddrPort(text); err == nil {
			list = append(list, sdp.Candidate{Addr: addr, TCP: network == "tcp"})
		}
	}
	if len(list) == 0 {
		return answer
	}
	return sdp.WithCandidates(answer, list)
}
