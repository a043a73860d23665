//go:build full

package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/pion/stun/v4"
	"golang.org/x/sys/unix"

	"srsx/proxy/srt/wire"
	"srsx/proxy/webrtc/sdp"
	"srsx/test/kit/peertest"
)

// udpKind is a protocol of media.
type udpKind struct {
	name string
	size int // of a datagram, in bytes
	// header writes the protocol header with the receiver's ID.
	header func(b []byte, id uint32, number uint64)
	// feedback turns a header into that of a control packet, because a peer drops media against the direction.
	feedback func(b []byte)
	// answer returns the origin's reply to a control packet. It may be nil.
	answer func(p []byte) []byte
	// joins returns a function that connects a client to the peer.
	joins func(tb testing.TB, p *peertest.Peer, to direction) func(f *udpFlow, stream string) error
}

func udpKinds() []udpKind {
	return []udpKind{
		{"SRT", 1332, srtHeader, srtFeedback, srtAnswer, joinSRT}, // seven packets of TS
		{"WebRTC", 1212, rtpHeader, rtpFeedback, nil, joinWebRTC},
	}
}

func srtHeader(b []byte, id uint32, number uint64) {
	binary.BigEndian.PutUint32(b, uint32(number)&^(1<<31))
	binary.BigEndian.PutUint32(b[4:], 3<<30) // a message of its own
	binary.BigEndian.PutUint32(b[12:], id)
}

func rtpHeader(b []byte, id uint32, number uint64) {
	b[0], b[1] = 0x80, 96
	binary.BigEndian.PutUint16(b[2:], uint16(number))
	binary.BigEndian.PutUint32(b[8:], id)
}

func srtFeedback(b []byte) {
	const keepalive = 1<<31 | 1<<16

	binary.BigEndian.PutUint32(b, keepalive)
}

func rtpFeedback(b []byte) {
	const receiverReport = 201

	b[1] = receiverReport
}

// originCookie is the SYN cookie in the origin's induction response.
const originCookie = 0x5a5a5a5a

// srtAnswer answers handshakes as far as a relay looks at them.
func srtAnswer(p []byte) []byte {
	h, err := wire.ParseHandshake(p)
	if err != nil {
		return nil
	}
	client := h.SocketID
	if h.Kind == wire.Induction {
		return h.InductionResponse(originCookie).Append(nil)
	}
	h.Destination = client
	h.SocketID = originID(client)
	h.Extension = 0
	return h.Append(nil)
}

// joinSRT returns a function that performs the caller's handshake.
func joinSRT(_ testing.TB, _ *peertest.Peer, to direction) func(*udpFlow, string) error {
	mode := [...]string{up: "publish", down: "request"}[to]
	return func(f *udpFlow, stream string) error {
		if err := setReadTimeout(f.socket, unix.Timeval{Sec: 3}); err != nil {
			return err
		}
		h := wire.Handshake{SocketID: f.id, MTU: 1500, Window: 8192}.InductionRequest()
		h, err := exchange(f.socket, h.Append(nil))
		if err != nil {
			return fmt.Errorf("induction: %w", err)
		}
		if !h.IsInductionResponse() {
			return fmt.Errorf("induction is answered by %+v", h)
		}
		const config = 4 // there is a stream id
		h.Destination = 0
		h.SocketID = f.id
		h.Kind = wire.Conclusion
		h.Extension = config
		conclusion := appendStreamID(h.Append(nil), fmt.Sprintf("#!::h=127.0.0.1,r=live/%s,m=%s", stream, mode))
		h, err = exchange(f.socket, conclusion)
		if err != nil {
			return fmt.Errorf("conclusion: %w", err)
		}
		if h.Kind != wire.Conclusion || h.SocketID != f.originID {
			return fmt.Errorf("conclusion is answered by %+v", h)
		}
		return nil
	}
}

// appendStreamID appends the extension: words whose bytes are reversed.
func appendStreamID(p []byte, id string) []byte {
	for len(id)%4 != 0 {
		id += "\x00"
	}
	p = append(p, 0, 5, 0, byte(len(id)/4))
	for word := range slices.Chunk([]byte(id), 4) {
		slices.Reverse(word)
		p = append(p, word...)
	}
	return p
}

// exchange sends a handshake and returns the response.
func exchange(socket int, p []byte) (wire.Handshake, error) {
	if _, err := unix.Write(socket, p); err != nil {
		return wire.Handshake{}, err
	}
	b := make([]byte, wire.MaxHandshake)
	for {
		n, err := unix.Read(socket, b)
		switch {
		case err == nil:
			return wire.ParseHandshake(b[:n])
		case !errors.Is(err, unix.EINTR):
			return wire.Handshake{}, err
		}
	}
}

const description = "v=0\r\no=- 1 1 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\na=group:BUNDLE 0\r\na=ice-lite\r\n" +
	"m=video 9 UDP/TLS/RTP/SAVPF 96\r\nc=IN IP4 0.0.0.0\r\na=ice-ufrag:%s\r\na=ice-pwd:%s\r\n" +
	"a=setup:%s\r\na=mid:0\r\na=rtcp-mux\r\na=rtpmap:96 H264/90000\r\n"

// joinWebRTC returns a function that sends an offer and builds the first STUN check from the
// answer's credentials.
func joinWebRTC(tb testing.TB, p *peertest.Peer, to direction) func(*udpFlow, string) error {
	tb.Helper()
	transport := &http.Transport{MaxIdleConnsPerHost: joiners}
	tb.Cleanup(transport.CloseIdleConnections)
	path := [...]string{up: "whip", down: "whep"}[to]
	return func(f *udpFlow, stream string) error {
		own := fmt.Sprintf("c%08x", f.id)
		offer := strings.NewReader(fmt.Sprintf(description, own, strings.Repeat("p", 24), "actpass"))
		request, err := http.NewRequestWithContext(context.Background(), http.MethodPost,
			fmt.Sprintf("http://%s/rtc/v1/%s/?app=live&stream=%s", p.API, path, stream), offer)
		if err != nil {
			return err
		}
		request.Header.Set("Content-Type", "application/sdp")
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		answer, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusCreated {
			return fmt.Errorf("%s is answered by %s: %s %w", path, response.Status, answer, err)
		}
		credentials, ok := sdp.CredentialsOf(answer)
		if !ok {
			return errors.New("answer has no credentials")
		}
		f.check, err = bindingRequest(credentials, own)
		return err
	}
}

// useCandidate is the STUN attribute that nominates a path.
type useCandidate struct{}

// AddTo implements [stun.Setter].
func (useCandidate) AddTo(m *stun.Message) error {
	m.Add(stun.AttrUseCandidate, nil)
	return nil
}

func bindingRequest(c sdp.Credentials, own string) ([]byte, error) {
	m, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername(c.Ufrag+":"+own), useCandidate{},
		stun.NewShortTermIntegrity(c.Password), stun.Fingerprint)
	if err != nil {
		return nil, err
	}
	return m.Raw, nil
}

// startAPI runs the origin's API until the test ends and returns host:port. It
// answers offers by the credentials that it is asked to use, as SRS does.
func startAPI(tb testing.TB) string {
	tb.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		w.Header().Set("Content-Type", "application/sdp")
		w.WriteHeader(http.StatusCreated)
		_, _ = fmt.Fprintf(w, description, q.Get("ice-ufrag"), q.Get("ice-pwd"), "passive")
	}))
	tb.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// portOf returns the port of host:port.
func portOf(addr string) string {
	_, port, _ := net.SplitHostPort(addr)
	return port
}
