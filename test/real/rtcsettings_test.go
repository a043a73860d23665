//go:build full

package real

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/nack"
	"github.com/pion/interceptor/pkg/report"
	"github.com/pion/transport/v5/packetio"
	"github.com/pion/webrtc/v4"
)

// repairWindow is how many packets may follow a lost one before it is repeated: 3 s at 25 Mbit/s.
const repairWindow = 8192

// newRTCAPI sets pion up for one connection from the seat of ctx. Its defaults repair no loss at a real bit rate.
func newRTCAPI(ctx context.Context, reports ...report.SenderOption) (*webrtc.API, error) {
	socket, err := seatOf(ctx).listenUDP()
	if err != nil {
		return nil, err
	}

	mux := webrtc.NewICEUDPMux(nil, &pacedReader{PacketConn: socket})
	context.AfterFunc(ctx, func() {
		time.Sleep(time.Second) // the connection says goodbye first
		_ = mux.Close()
	})

	var settings webrtc.SettingEngine
	settings.SetICEUDPMux(mux)
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetIncludeLoopbackCandidate(true)
	settings.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	settings.SetICETimeouts(iceTimeout, time.Second, 500*time.Millisecond)
	settings.SetSRTPReplayProtectionWindow(repairWindow)
	settings.BufferFactory = newTrackQueue

	var codecs webrtc.MediaEngine
	err = codecs.RegisterDefaultCodecs()
	if err != nil {
		return nil, err
	}

	var interceptors interceptor.Registry
	err = webrtc.RegisterDefaultInterceptorsWithOptions(&codecs, &interceptors,
		webrtc.WithNackGeneratorOptions(nack.GeneratorSize(repairWindow), nack.GeneratorMaxNacksPerPacket(10)),
		webrtc.WithNackResponderOptions(nack.ResponderSize(repairWindow)),
		webrtc.WithReportSenderOptions(reports...))
	if err != nil {
		return nil, err
	}

	return webrtc.NewAPI(webrtc.WithSettingEngine(settings), webrtc.WithMediaEngine(&codecs), webrtc.WithInterceptorRegistry(&interceptors)), nil
}

// pacedReader leaves a burst, such as the backlog after an outage, in the socket's buffer. Pion reads faster
// than it decrypts, and drops what does not fit into its queues, which are fixed at 1 MB.
type pacedReader struct {
	net.PacketConn

	reads int // by one goroutine
}

func (r *pacedReader) ReadFrom(b []byte) (int, net.Addr, error) {
	const perMillisecond = 32 // packets: 300 Mbit/s

	r.reads++
	if r.reads%perMillisecond == 0 {
		time.Sleep(time.Millisecond)
	}

	return r.PacketConn.ReadFrom(b)
}

// trackQueue holds up to 4 MB of a track's decrypted packets, where pion's default holds 1 MB.
type trackQueue struct{ *packetio.Buffer }

func newTrackQueue(packetio.BufferPacketType, uint32) io.ReadWriteCloser {
	return trackQueue{packetio.NewBuffer()}
}

func (q trackQueue) Read(b []byte) (int, error) {
	n, _, err := q.Buffer.Read(b, nil)
	return n, err
}

func (q trackQueue) Write(b []byte) (int, error) { return q.Buffer.Write(b, nil) }

// captureClock shows when an encoder's last frame was due, which is the time for its sender reports
// (RFC 3550, section 6.4.1). Pion would use the time of sending. SRS takes its timestamps from the reports,
// so it would set them back after each frame that left late.
type captureClock struct {
	start    time.Time
	position atomic.Int64 // in nanoseconds from the start
}

func (c *captureClock) now() time.Time {
	return c.start.Add(time.Duration(c.position.Load()))
}

func (s seat) listenUDP() (socket *net.UDPConn, err error) {
	ip := "127.0.0.1"
	if s.host != nil {
		ip = s.host.IP()
	}

	err = s.at(func() error {
		socket, err = net.ListenUDP("udp4", &net.UDPAddr{IP: net.ParseIP(ip)})
		return err
	})
	if err != nil {
		return nil, err
	}

	return socket, socket.SetReadBuffer(socketBuffer)
}
