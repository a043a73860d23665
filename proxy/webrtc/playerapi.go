package webrtc

import (
	"fmt"
	"net"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/nack"
	"github.com/pion/transport/v5"
	"github.com/pion/transport/v5/stdnet"
	pion "github.com/pion/webrtc/v4"

	"srsx/proxy/transport/datagram"
)

const (
	// maxRequests for a lost packet take 2 s, since pion sends one every 100 ms.
	maxRequests = 20
	// repairWindow is how many packets may follow a lost one before its retransmission: 3 s at 25 Mbit/s.
	// It costs one bit for each. pion's defaults end within one key frame.
	repairWindow = 8192
)

// newPlayerAPI configures pion for playing from upstream.
func newPlayerAPI() (*pion.API, error) {
	var settings pion.SettingEngine
	settings.SetICETimeouts(upstreamTimeout, upstreamTimeout, keepaliveInterval)
	settings.SetSRTPReplayProtectionWindow(repairWindow)
	settings.SetNet(bufferedNet{&stdnet.Net{}})
	settings.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	settings.SetIncludeLoopbackCandidate(true) // upstream may be on this host
	settings.SetIPFilter(func(ip net.IP) bool { return !ip.IsLinkLocalUnicast() })

	var media pion.MediaEngine
	if err := media.RegisterDefaultCodecs(); err != nil {
		return nil, fmt.Errorf("codecs: %w", err)
	}

	// The default interceptors send NACKs and receiver reports.
	var interceptors interceptor.Registry
	nacks := pion.WithNackGeneratorOptions(nack.GeneratorSize(repairWindow), nack.GeneratorMaxNacksPerPacket(maxRequests))
	if err := pion.RegisterDefaultInterceptorsWithOptions(&media, &interceptors, nacks); err != nil {
		return nil, fmt.Errorf("interceptors: %w", err)
	}

	return pion.NewAPI(
		pion.WithSettingEngine(settings), pion.WithMediaEngine(&media), pion.WithInterceptorRegistry(&interceptors),
	), nil
}

// bufferedNet gives pion's sockets room for a key frame. Linux's default holds about 100 packets.
type bufferedNet struct{ transport.Net }

// Interfaces implements [transport.Net]. It asks the system each time, because addresses may change.
func (bufferedNet) Interfaces() ([]*transport.Interface, error) {
	current, err := stdnet.NewNet()
	if err != nil {
		return nil, err
	}
	return current.Interfaces()
}

// ListenUDP implements [transport.Net].
func (n bufferedNet) ListenUDP(network string, addr *net.UDPAddr) (transport.UDPConn, error) {
	conn, err := n.Net.ListenUDP(network, addr)
	if err != nil {
		return nil, err
	}

	_ = conn.SetReadBuffer(datagram.SocketBuffer) // the system may grant less
	return conn, nil
}
