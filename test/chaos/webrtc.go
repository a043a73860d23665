//go:build linux

package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"srsx/test/kit/rtctest"
)

const rtcApp = "rtc" // the app of the streams that are published by WebRTC

// startRTC starts a WebRTC origin and returns its configuration line.
func (f *Fleet) startRTC(tb testing.TB) string {
	tb.Helper()
	host := f.lan.Host(tb)
	var o *rtctest.Origin
	err := host.At(func() error {
		o = rtctest.Start(tb, rtctest.Config{IP: host.IP()})
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	return fmt.Sprintf(" - {id: rtc1, labels: [rtc], rtmp: [%q], api: [%q], rtc: [%q]}\n", o.API(), o.API(), o.RTC())
}

// rtcClients run short WebRTC sessions on all peers.
type rtcClients struct {
	clients *clients
	packets atomic.Int64 // received by players
	sending sync.WaitGroup
}

func (r *rtcClients) run(ctx context.Context) {
	const streams = 2
	clientHost := r.clients.fleet.clientHost
	port, err := clientHost.ListenPacket(ctx, net.JoinHostPort(clientHost.IP(), "0"))
	if err != nil {
		return
	}
	var settings webrtc.SettingEngine
	mux := webrtc.NewICEUDPMux(nil, port)
	defer func() { _ = mux.Close() }()
	settings.SetICEUDPMux(mux)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	api := webrtc.NewAPI(webrtc.WithSettingEngine(settings))
	var running sync.WaitGroup
	defer r.sending.Wait()
	defer running.Wait()
	for i := range streams {
		running.Go(func() {
			r.rotate(ctx, api, i, 10*time.Second, fmt.Sprintf("whip/?app=%s&stream=cam%d", rtcApp, i), r.publish)
		})
		running.Go(func() {
			r.rotate(ctx, api, i+1, 3*time.Second, fmt.Sprintf("whep/?app=%s&stream=cam%d", rtcApp, i), r.play)
		})
	}
}

// rotate runs a session on each peer in turn until ctx ends.
func (r *rtcClients) rotate(
	ctx context.Context, api *webrtc.API, at int, stay time.Duration, path string, begin func(context.Context, *webrtc.PeerConnection) error,
) {
	for ; ctx.Err() == nil; at++ {
		connection, err := api.NewPeerConnection(webrtc.Configuration{})
		if err != nil {
			return
		}
		visit, leave := context.WithTimeout(ctx, stay)
		var session string
		err = begin(visit, connection)
		if err == nil {
			session, err = r.signal(visit, connection, "http://"+r.clients.fleet.peer(at%fleetSize).API+"/rtc/v1/"+path)
		}
		if err != nil { // no publisher yet
			wait(visit, time.Second)
			leave()
		}
		<-visit.Done()
		leave()
		if session != "" { // else the origin would wait for the old publisher, and refuse the next
			_, _, _ = r.call(context.WithoutCancel(ctx), http.MethodDelete, session, "")
		}
		_ = connection.GracefulClose()
	}
}

// signal exchanges offer and answer, and returns the session URL.
func (r *rtcClients) signal(ctx context.Context, connection *webrtc.PeerConnection, address string) (session string, err error) {
	offer, err := connection.CreateOffer(nil)
	if err != nil {
		return "", err
	}
	gathered := webrtc.GatheringCompletePromise(connection)
	err = connection.SetLocalDescription(offer)
	if err != nil {
		return "", err
	}
	<-gathered
	session, answer, err := r.call(ctx, http.MethodPost, address, connection.LocalDescription().SDP)
	if err != nil {
		return "", err
	}
	return session, connection.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: answer})
}

// call returns the Location and the body of the response.
func (r *rtcClients) call(ctx context.Context, method, address, body string) (location, answer string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(body))
	if err != nil {
		return "", "", err
	}
	request.Header.Set("Content-Type", "application/sdp")
	response, err := r.clients.http.Do(request)
	if err != nil {
		return "", "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return "", "", err
	}
	if response.StatusCode >= http.StatusBadRequest {
		return "", "", errors.New(response.Status)
	}
	if at, err := response.Location(); err == nil {
		location = at.String()
	}
	return location, string(text), nil
}

// publish sends packets until ctx ends.
func (r *rtcClients) publish(ctx context.Context, connection *webrtc.PeerConnection) error {
	const pace = 40 * time.Millisecond
	track, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}, "video", "stream")
	if err != nil {
		return err
	}
	_, err = connection.AddTrack(track)
	if err != nil {
		return err
	}
	r.sending.Go(func() {
		for n := uint16(0); ctx.Err() == nil; n++ {
			_ = track.WriteRTP(&rtp.Packet{Version: 2, SequenceNumber: n, Marker: true, Payload: make([]byte, 1000)})
			wait(ctx, pace)
		}
	})
	return nil
}

// play counts packets until the connection ends.
func (r *rtcClients) play(_ context.Context, connection *webrtc.PeerConnection) error {
	connection.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for {
			if _, _, err := track.ReadRTP(); err != nil {
				return
			}
			r.packets.Add(1)
		}
	})
	_, err := connection.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	return err
}
