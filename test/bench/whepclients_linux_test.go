//go:build full

package bench

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"

	"srsx/test/kit/netns"
	"srsx/test/kit/waittest"
)

// The stream: H.264 with a key frame each second, and Opus at 64 kbit/s. Servers decode neither, so
// the frames are real headers with filler.
const (
	rtcFrameRate  = 30
	rtcSoundTime  = 20 * time.Millisecond
	rtcSoundFrame = 160 // bytes

	rtcKeyFrame = "\x00\x00\x00\x01\x67\x42\xc0\x28\xd9\x00\x78\x02\x27\xe5\x84\x00\x00\x03\x00\x04\x00\x00\x03\x00\xf0\x3c\x60\xc9\x20" +
		"\x00\x00\x00\x01\x68\xcb\x8c\xb2\x00\x00\x00\x01\x65\x88"
	rtcOtherFrame = "\x00\x00\x00\x01\x41\x9a"
)

// rtcClient publishes or plays. Like a browser, it sends receiver reports and feedback, and asks for lost packets.
type rtcClient struct {
	*webrtc.PeerConnection

	web      http.Client
	location string // of its session

	picture, sound atomic.Int64 // bytes of payload that it has sent, or decrypted
	isAtFullRate   atomic.Bool  // else a publisher's frames are one packet each
}

func require(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

func newRTCClient(tb testing.TB, at *netns.Host) *rtcClient {
	tb.Helper()

	socket, err := at.ListenPacket(tb.Context(), at.IP()+":0")
	require(tb, err)
	mux := webrtc.NewICEUDPMux(nil, socket)
	tb.Cleanup(func() { _ = mux.Close() })

	var settings webrtc.SettingEngine
	settings.SetICEUDPMux(mux)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)

	c := &rtcClient{web: http.Client{Transport: &http.Transport{DialContext: at.DialContext, DisableKeepAlives: true}, Timeout: time.Minute}}
	c.PeerConnection, err = webrtc.NewAPI(webrtc.WithSettingEngine(settings)).NewPeerConnection(webrtc.Configuration{})
	require(tb, err)
	tb.Cleanup(func() { _ = c.Close() })
	return c
}

// offer starts the session at a WHIP or WHEP address.
func (c *rtcClient) offer(tb testing.TB, url string) {
	tb.Helper()

	offer, err := c.CreateOffer(nil)
	require(tb, err)
	require(tb, c.SetLocalDescription(offer))

	response, err := c.web.Post(url, "application/sdp", strings.NewReader(offer.SDP))
	require(tb, err)
	defer response.Body.Close()

	answer, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusCreated {
		tb.Fatalf("POST %s: %s, %s, %v", url, response.Status, answer, err)
	}

	location, err := response.Location()
	require(tb, err)
	c.location = location.String()
	require(tb, c.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: string(answer)}))
}

// leave ends the session at once, so that it costs the server nothing in the next round.
func (c *rtcClient) leave(tb testing.TB) {
	tb.Helper()

	request, err := http.NewRequestWithContext(tb.Context(), http.MethodDelete, c.location, http.NoBody)
	require(tb, err)
	response, err := c.web.Do(request)
	require(tb, err)

	_ = response.Body.Close()
	_ = c.Close()
}

func playByWHEP(tb testing.TB, at *netns.Host, url string) *rtcClient {
	tb.Helper()

	c := newRTCClient(tb, at)
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		_, err := c.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		require(tb, err)
	}

	c.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		count := &c.picture
		if track.Kind() == webrtc.RTPCodecTypeAudio {
			count = &c.sound
		}

		var packet rtp.Packet
		buffer := make([]byte, 1500)
		for {
			n, _, err := track.Read(buffer)
			if err != nil || packet.Unmarshal(buffer[:n]) != nil {
				return
			}
			count.Add(int64(len(packet.Payload)))
		}
	})

	c.offer(tb, url)
	return c
}

// publishByWHIP sends pictures at a rate in bit/s, and sound, until the test ends.
func publishByWHIP(tb testing.TB, at *netns.Host, url string, rate int) *rtcClient {
	tb.Helper()

	c := newRTCClient(tb, at)
	sound := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus}
	c.send(tb, sound, rtcSoundTime, &c.sound, [][]byte{bytes.Repeat([]byte{0xfc}, rtcSoundFrame)})

	filler := strings.Repeat("U", rate/8/rtcFrameRate)
	group := slices.Repeat([][]byte{[]byte(rtcOtherFrame + filler)}, rtcFrameRate)
	group[0] = []byte(rtcKeyFrame + filler)
	picture := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeH264, SDPFmtpLine: "packetization-mode=1;profile-level-id=42e01f"}
	c.send(tb, picture, time.Second/rtcFrameRate, &c.picture, group)

	c.offer(tb, url)
	waittest.Within(tb, time.Minute, "the publisher connects", func() bool { return c.ConnectionState() == webrtc.PeerConnectionStateConnected })
	return c
}

// send adds a track that repeats frames, and counts their bytes.
func (c *rtcClient) send(tb testing.TB, codec webrtc.RTPCodecCapability, every time.Duration, count *atomic.Int64, frames [][]byte) {
	tb.Helper()

	kind, _, _ := strings.Cut(codec.MimeType, "/")
	track, err := webrtc.NewTrackLocalStaticSample(codec, kind, "bench")
	require(tb, err)
	_, err = c.AddTransceiverFromTrack(track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
	require(tb, err)

	var sending sync.WaitGroup
	tb.Cleanup(sending.Wait)
	ctx := tb.Context()
	sending.Go(func() {
		began := time.Now()
		for i := 0; ctx.Err() == nil; i++ {
			time.Sleep(time.Until(began.Add(time.Duration(i) * every)))
			frame := frames[i%len(frames)]
			if !c.isAtFullRate.Load() {
				frame = frame[:rtcSoundFrame]
			}

			_ = track.WriteSample(media.Sample{Data: frame, Duration: every}) // the viewers show a failure
			count.Add(int64(len(frame)))
		}
	})
}
