package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"srsx/test/peertest"
	"srsx/test/rtctest"
	"srsx/test/waittest"
)

const (
	fanViewers = 60
	fanFrame   = 33 * time.Millisecond
	fanPackets = 8 // of 1000 bytes a frame: 2 Mbit/s
	fanFor     = 15 * time.Second
	fanProfile = 5 * time.Second
)

// whepToMany compares the WebRTC fan-out cost of an edge with that of a simple pion server.
func whepToMany(b *testing.B, r *report) {
	origin := rtctest.Start(b, rtctest.Config{})
	rtctest.Publish(b, rtctest.Dial{URL: "http://" + origin.API() + "/rtc/v1/whip/?app=live&stream=fan", Every: fanFrame, Packets: fanPackets})
	edge := peertest.Start(b, peertest.Options{Flags: []string{"-role", "edge"}, Config: fmt.Sprintf(
		"origins:\n  - {id: o, address: 127.0.0.1, rtmp: [%[1]q], api: [%[1]q], rtc: [%[2]q]}\n", origin.API(), origin.RTC())})
	own, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	listens := "127.0.0.1:" + peertest.FreePort(b)
	plain := peertest.Run(b, peertest.Command{
		Path: own, Env: []string{roleVariable + "=" + roleFanPlain, relayVariable + "=" + listens + "," + origin.API()},
	})
	waittest.Within(b, time.Minute, "the pion server listens", func() bool {
		conn, err := net.Dial("tcp", listens)
		if err == nil {
			_ = conn.Close()
		}
		return err == nil
	})
	ours := costOfViewer(b, edge.API, edge.PID(), func() {
		if *profiles != "" {
			edge.Profile(b, filepath.Join(*profiles, "WHEP.prof"), fanProfile)
		}
	})
	theirs := costOfViewer(b, listens, plain.PID(), func() {})
	times := theirs.Seconds() / ours.Seconds()
	perCore := func(d time.Duration) int { return int(time.Second / d) }
	r.add(figure{
		what: "WHEP viewers a core, of pion's", measured: fmt.Sprintf("%.1f times", times), wanted: ">= 1.5 times", met: times >= 1.5,
		beside: fmt.Sprintf("%d viewers at 2 Mbit/s, pion %d; %d at once", perCore(ours), perCore(theirs), fanViewers),
	})
}

// costOfViewer returns a process's CPU time per viewer and second. It calls inspect before
// the viewers disconnect.
func costOfViewer(b *testing.B, api string, pid int, inspect func()) time.Duration {
	b.Helper()
	var viewers []*rtctest.Client
	for range fanViewers {
		viewers = append(viewers, rtctest.Play(b, rtctest.Dial{URL: "http://" + api + "/rtc/v1/whep/?app=live&stream=fan"}))
	}
	received := func() (n int) {
		for _, v := range viewers {
			n += len(v.Received())
		}
		return n
	}
	waittest.Within(b, time.Minute, "media at each viewer", func() bool { return received() > 100*fanViewers })
	time.Sleep(2 * time.Second) // let viewers catch up
	before := received()
	at := time.Now()
	spent := coarseCPUTime(b, pid)
	time.Sleep(fanFor)
	got := received() - before
	took := time.Since(at)
	spent = coarseCPUTime(b, pid) - spent
	// A busy machine drops some packets after the server has spent CPU time on them.
	b.Logf("%s: %v for %d packets, of %d", api, spent, got, int(took/fanFrame)*fanPackets*fanViewers)
	inspect()
	for _, v := range viewers {
		v.Close()
	}
	return time.Duration(float64(spent) / took.Seconds() / fanViewers)
}

// roleFanPlain is the role that runs fanPlain.
const roleFanPlain = "fan-plain"

// fanPlain plays a stream with pion and writes each packet to each viewer.
func fanPlain(listen, origin netip.AddrPort) error {
	track, err := playWithPion(origin.String())
	if err != nil {
		return err
	}
	var mu sync.Mutex
	var viewers []*webrtc.TrackLocalStaticRTP
	go func() {
		for {
			p, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			p.Header = rtp.Header{Version: 2, Marker: p.Marker, SequenceNumber: p.SequenceNumber, Timestamp: p.Timestamp}
			mu.Lock()
			for _, v := range viewers {
				_ = v.WriteRTP(p)
			}
			mu.Unlock()
		}
	}()
	return http.ListenAndServe(listen.String(), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		offer, _ := io.ReadAll(r.Body)
		local, err := webrtc.NewTrackLocalStaticRTP(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8}, "video", "fan")
		if err != nil {
			panic(err)
		}
		pc, err := pionAPI().NewPeerConnection(webrtc.Configuration{})
		if err != nil {
			panic(err)
		}
		_, err = pc.AddTrack(local)
		if err != nil {
			panic(err)
		}
		err = errors.Join(pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: string(offer)}))
		answer, answerErr := pc.CreateAnswer(nil)
		gathered := webrtc.GatheringCompletePromise(pc)
		err = errors.Join(err, answerErr, pc.SetLocalDescription(answer))
		if err != nil {
			panic(err)
		}
		<-gathered
		mu.Lock()
		viewers = append(viewers, local)
		mu.Unlock()
		w.WriteHeader(http.StatusCreated)
		_, _ = io.WriteString(w, pc.LocalDescription().SDP)
	}))
}

func pionAPI() *webrtc.API {
	var settings webrtc.SettingEngine
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetInterfaceFilter(func(name string) bool { return name == "lo" })
	return webrtc.NewAPI(webrtc.WithSettingEngine(settings))
}

func playWithPion(origin string) (*webrtc.TrackRemote, error) {
	pc, err := pionAPI().NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, err
	}
	_, err = pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	if err != nil {
		return nil, err
	}
	tracks := make(chan *webrtc.TrackRemote, 1)
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) { tracks <- track })
	offer, err := pc.CreateOffer(nil)
	err = errors.Join(err, pc.SetLocalDescription(offer))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+origin+"/rtc/v1/whep/?app=live&stream=fan", strings.NewReader(offer.SDP))
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	err = errors.Join(err, pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeAnswer, SDP: string(answer)}))
	if err != nil {
		return nil, err
	}
	return <-tracks, nil
}
