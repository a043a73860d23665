//go:build full

package real

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/h264"
	"github.com/pion/interceptor/pkg/report"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
	"github.com/pion/webrtc/v4/pkg/media/samplebuilder"

	"srsx/test/kit/clips"
)

// iceTimeout is the silence after which a client takes its connection for lost.
const iceTimeout = 3 * time.Second

// rtcSession is a connection by WHIP or WHEP.
type rtcSession struct {
	*webrtc.PeerConnection

	connected chan struct{}
	ended     chan error
}

// newRTCSession returns a session that closes when ctx ends.
func newRTCSession(ctx context.Context, reports ...report.SenderOption) (*rtcSession, error) {
	api, err := newRTCAPI(ctx, reports...)
	if err != nil {
		return nil, err
	}
	pc, err := api.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, err
	}
	s := &rtcSession{PeerConnection: pc, connected: make(chan struct{}), ended: make(chan error, 1)}
	connect := sync.OnceFunc(func() { close(s.connected) })
	pc.OnConnectionStateChange(func(state webrtc.PeerConnectionState) {
		switch state {
		case webrtc.PeerConnectionStateConnected:
			connect()
		case webrtc.PeerConnectionStateDisconnected, webrtc.PeerConnectionStateFailed, webrtc.PeerConnectionStateClosed:
			s.end(fmt.Errorf("connection %s", state))
		default:
		}
	})
	context.AfterFunc(ctx, func() { _ = pc.Close() })
	return s, nil
}

func (s *rtcSession) end(reason error) {
	select {
	case s.ended <- reason:
	default:
	}
}

// negotiate sends the offer, and waits until the connection stands.
func (s *rtcSession) negotiate(ctx context.Context, url string) error {
	offer, err := s.CreateOffer(nil)
	if err != nil {
		return err
	}
	gathered := webrtc.GatheringCompletePromise(s.PeerConnection)
	err = s.SetLocalDescription(offer)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	select {
	case <-gathered:
	case <-ctx.Done():
		return ctx.Err()
	}
	answer, err := postOffer(ctx, url, s.LocalDescription().SDP)
	if err != nil {
		return err
	}
	err = s.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer})
	if err != nil {
		return err
	}
	select {
	case <-s.connected:
		return nil
	case err = <-s.ended:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func postOffer(ctx context.Context, url, offer string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(offer))
	if err != nil {
		return "", err
	}
	request.Header.Set("Content-Type", "application/sdp")
	response, err := seatOf(ctx).http.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusCreated {
		return "", statusError(response.StatusCode)
	}
	answer, err := io.ReadAll(response.Body)
	return string(answer), err
}

func publishWHIP(ctx context.Context, to server) (sender, error) {
	capture := &captureClock{start: time.Now()}
	s, err := newRTCSession(ctx, report.SenderNow(capture.now))
	if err != nil {
		return nil, err
	}
	sound, err := s.addTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus})
	if err != nil {
		return nil, err
	}
	picture, err := s.addTrack(webrtc.RTPCodecCapability{
		MimeType: webrtc.MimeTypeH264, SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f",
	})
	if err != nil {
		return nil, err
	}
	err = s.negotiate(ctx, to.signalling("whip"))
	if err != nil {
		return nil, err
	}

	// A clock that is behind makes the round trip look longer, and pion repeats a packet only once in each.
	setUp := time.Since(capture.start)

	return func(f clips.Frame) error {
		if len(s.ended) > 0 {
			return <-s.ended
		}
		capture.position.Store(int64(setUp + f.DTS))
		if f.Track == clips.Sound {
			return sound.WriteSample(media.Sample{Data: f.Units[0], Duration: 20 * time.Millisecond})
		}
		data, err := h264.AnnexB(f.Units).Marshal()
		if err != nil {
			return err
		}
		return picture.WriteSample(media.Sample{Data: data, Duration: clips.PictureTime})
	}, nil
}

func (s *rtcSession) addTrack(codec webrtc.RTPCodecCapability) (*webrtc.TrackLocalStaticSample, error) {
	kind, _, _ := strings.Cut(codec.MimeType, "/")
	track, err := webrtc.NewTrackLocalStaticSample(codec, kind, "stream")
	if err != nil {
		return nil, err
	}
	transceiver, err := s.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	if err != nil {
		return nil, err
	}
	go func() { // pion answers NACKs only while they are read
		for {
			if _, _, err := transceiver.Sender().ReadRTCP(); err != nil {
				return
			}
		}
	}()
	return track, nil
}

// mediaTimeout is how long a WebRTC viewer waits for its first media. SRS never sends any to a viewer
// whose handshake overlaps the offer of a WebRTC encoder.
const mediaTimeout = 8 * time.Second

// playWHEP records as MPEG-TS. Each track's timestamps start at 0, so drift cannot be judged.
func playWHEP(ctx context.Context, from server, kind clips.Kind, to io.Writer) error {
	kind.Opus = true
	writer, err := clips.NewTSWriter(to, kind)
	if err != nil {
		return err
	}
	s, err := newRTCSession(ctx)
	if err != nil {
		return err
	}
	for _, track := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		_, err = s.AddTransceiverFromKind(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		if err != nil {
			return err
		}
	}
	var writing sync.Mutex
	silence := time.AfterFunc(mediaTimeout, func() { s.end(errors.New("no media")) })
	defer silence.Stop()
	s.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		silence.Stop()
		s.end(receiveWithin(seatOf(ctx).repairTime, track, func(f clips.Frame) error {
			writing.Lock()
			defer writing.Unlock()
			return writer.Write(f)
		}))
	})
	err = s.negotiate(ctx, from.signalling("whep"))
	if err != nil {
		return err
	}
	return <-s.ended
}

// receive assembles the frames of a track until it ends.
func receive(track *webrtc.TrackRemote, send sender) error {
	return receiveWithin(minRepairTime, track, send)
}

// receiveWithin is receive with the time for which it waits for a lost packet.
func receiveWithin(repairTime time.Duration, track *webrtc.TrackRemote, send sender) error {
	var depacketizer rtp.Depacketizer = &codecs.H264Packet{}
	if track.Kind() == webrtc.RTPCodecTypeAudio {
		depacketizer = &codecs.OpusPacket{}
	}
	rate := track.Codec().ClockRate
	builder := samplebuilder.New(repairWindow, depacketizer, rate, samplebuilder.WithMaxTimeDelay(repairTime))
	var first *media.Sample
	for {
		packet, _, err := track.ReadRTP()
		if err != nil {
			return err
		}
		builder.Push(packet)
		for sample := builder.Pop(); sample != nil; sample = builder.Pop() {
			if first == nil {
				first = sample
			}
			// The hour keeps timestamps positive if they go back.
			at := time.Hour + time.Duration(int32(sample.PacketTimestamp-first.PacketTimestamp))*time.Second/time.Duration(rate)
			f := clips.Frame{Track: clips.Sound, DTS: at, PTS: at, Units: [][]byte{sample.Data}}
			if track.Kind() == webrtc.RTPCodecTypeVideo {
				var units h264.AnnexB
				if units.Unmarshal(sample.Data) != nil {
					continue // the judge reports it as lost
				}
				f.Track = clips.Picture
				f.Units = units
			}
			err = send(f)
			if err != nil {
				return err
			}
		}
	}
}
