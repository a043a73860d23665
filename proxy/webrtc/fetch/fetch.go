// Package fetch is the client side of WHEP: it plays one stream at upstream, for a
// fanout.Stream to pass it on.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"srsx/proxy/webrtc/fanout"
)

const (
	// lostTime is how long upstream may be silent, media and answers to checks alike.
	// One check that is lost has to be repeated within it.
	lostTime  = 3 * time.Second
	checkTime = time.Second
	// keyFrameTime is between two questions for a key frame, whoever needs one: it
	// costs the publisher's bandwidth, and all viewers'.
	keyFrameTime = time.Second
	maxPacket    = 1500 // bytes: Ethernet's MTU, which RTP stays below
)

// Why a session is over.
var (
	ErrLost  = errors.New("upstream is silent")
	ErrEnded = errors.New("upstream ended the session")
)

// Client opens sessions.
type Client struct{ api *webrtc.API }

// NewClient returns a client.
func NewClient() (*Client, error) {
	var settings webrtc.SettingEngine
	settings.SetICETimeouts(lostTime, lostTime, checkTime)
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetIncludeLoopbackCandidate(true) // upstream may be on this host
	settings.SetIPFilter(func(ip net.IP) bool { return !ip.IsLinkLocalUnicast() })
	var media webrtc.MediaEngine
	if err := media.RegisterDefaultCodecs(); err != nil {
		return nil, fmt.Errorf("codecs: %w", err)
	}
	// Lost packets are asked for, and reports sent.
	var interceptors interceptor.Registry
	if err := webrtc.RegisterDefaultInterceptors(&media, &interceptors); err != nil {
		return nil, fmt.Errorf("interceptors: %w", err)
	}
	return &Client{webrtc.NewAPI(
		webrtc.WithSettingEngine(settings), webrtc.WithMediaEngine(&media), webrtc.WithInterceptorRegistry(&interceptors),
	)}, nil
}

// Session plays one stream.
type Session struct {
	pc     *webrtc.PeerConnection
	answer string
	codecs []fanout.Codec
}

// Open offers to play. ask puts the offer to upstream and returns its answer; its
// error is returned.
func (c *Client) Open(ask func(offer []byte) (answer []byte, err error)) (*Session, error) {
	pc, err := c.api.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, fmt.Errorf("play at upstream: %w", err)
	}
	s := &Session{pc: pc}
	if err = s.negotiate(ask); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Session) negotiate(ask func(offer []byte) (answer []byte, err error)) error {
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		if _, err := s.pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
			return fmt.Errorf("offer: %w", err)
		}
	}
	offer, err := s.pc.CreateOffer(nil)
	if err != nil {
		return fmt.Errorf("offer: %w", err)
	}
	if err = s.pc.SetLocalDescription(offer); err != nil {
		return fmt.Errorf("offer: %w", err)
	}
	// It has no candidates, and needs none: upstream learns where we are by our checks.
	answer, err := ask([]byte(offer.SDP))
	if err != nil {
		return err
	}
	s.answer = string(answer)
	s.codecs, err = fanout.NegotiatedCodecs([]byte(offer.SDP), answer)
	return err
}

// Codecs returns what upstream may send.
func (s *Session) Codecs() []fanout.Codec { return s.codecs }

// Close ends the session and returns when nothing of it is left. Upstream is told by
// DTLS.
func (s *Session) Close() error { return s.pc.GracefulClose() }

// Carry passes on what comes until the session is over or ctx ends. began is called
// when something does, count with the bytes of each packet.
func (s *Session) Carry(ctx context.Context, to *fanout.Stream, began func(), count func(bytes int)) error {
	over := make(chan error, 1)
	end := func(err error) {
		select {
		case over <- err:
		default: // the first reason counts
		}
	}
	media := make(chan struct{}, 1)
	s.pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		select {
		case media <- struct{}{}:
		default: // another track has said so
		}
		go hear(track, receiver, to)
		read(track, to, count)
	})
	s.pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
		switch state {
		case webrtc.PeerConnectionStateDisconnected, webrtc.PeerConnectionStateFailed:
			end(ErrLost)
		case webrtc.PeerConnectionStateClosed:
			end(ErrEnded)
		default:
		}
	})
	if err := s.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: s.answer}); err != nil {
		return fmt.Errorf("answer of upstream: %w", err)
	}
	var last time.Time
	for once := began; ; {
		select {
		case <-media:
			once()
			once = func() {}
		case <-ctx.Done():
			return context.Cause(ctx)
		case err := <-over:
			return err
		case <-to.KeyFrames():
			if now := time.Now(); now.Sub(last) >= keyFrameTime {
				last = now
				s.askForKeyFrame()
			}
		}
	}
}

func (s *Session) askForKeyFrame() {
	for _, receiver := range s.pc.GetReceivers() {
		for _, track := range receiver.Tracks() { // one for each layer
			if track.Kind() == webrtc.RTPCodecTypeVideo && track.SSRC() != 0 {
				_ = s.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(track.SSRC())}}) // or the session is over
			}
		}
	}
}

func kindOf(kind webrtc.RTPCodecType) fanout.Kind {
	if kind == webrtc.RTPCodecTypeAudio {
		return fanout.Audio
	}
	return fanout.Video
}

// read passes packets on until the session ends.
func read(track *webrtc.TrackRemote, to *fanout.Stream, count func(bytes int)) {
	kind, b := kindOf(track.Kind()), make([]byte, maxPacket)
	for {
		n, _, err := track.Read(b)
		if err != nil {
			return
		}
		count(n)
		to.Write(kind, track.RID(), b[:n])
	}
}

// hear passes the sender reports on until the session ends.
func hear(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver, to *fanout.Stream) {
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
				to.Report(kindOf(track.Kind()), track.RID(), report.NTPTime, report.RTPTime)
			}
		}
	}
}
