package fanout

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"

	"srsx/proxy/media/packet"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/sdp"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const (
	vp8, opus  = 96, 111
	key, delta = 0, 1 // the first byte of a frame in VP8
	perFrame   = 3    // packets
	frameTicks = 3000 // 30 frames a second
	frameTime  = time.Second / 30
)

func sourceCodecs() []Codec {
	return []Codec{{Kind: Audio, Payload: opus, Map: "opus/48000/2"}, {Kind: Video, Payload: vp8, Map: "VP8/90000"}}
}

func newStream() *Stream {
	s := New()
	s.Begin(sourceCodecs())
	return s
}

// source sends video as a publisher does.
type source struct {
	to       *Stream
	layer    string
	sequence uint16
	stamp    uint32
	frame    uint32 // frame counter, sent in each packet
	extra    int    // additional packets per frame
}

// packets makes the next frame.
func (s *source) packets(kind byte) [][]byte {
	var all [][]byte
	for i := range perFrame + s.extra {
		payload := binary.BigEndian.AppendUint32([]byte{0, kind, byte(i)}, s.frame)
		if i == 0 {
			payload[0] = 0x10 // starts a frame
		}
		b, err := (&rtp.Packet{
			Version: 2, PayloadType: vp8, SequenceNumber: s.sequence, Timestamp: s.stamp, SSRC: 99, Marker: i == perFrame+s.extra-1,
			Payload: payload,
		}).Marshal()
		if err != nil {
			panic(err)
		}
		all = append(all, b)
		s.sequence++
	}
	s.stamp += frameTicks
	s.frame++
	return all
}

// send sends frames in real time. first is the type of the first frame.
func (s *source) send(frames int, first byte) {
	for i := range frames {
		kind := byte(delta)
		if i == 0 {
			kind = first
		}
		for _, b := range s.packets(kind) {
			s.to.Write(Video, s.layer, b)
		}
		time.Sleep(frameTime)
	}
}

// testViewer is a viewer with fixed keys and no network.
type testViewer struct {
	*Viewer

	open *srtp.Context // decrypts received media
	back *srtp.Context // encrypts feedback
	got  []rtp.Packet
	seen map[uint64]string // plaintext by index, to detect nonce reuse
	last uint64
	t    *testing.T
}

func watch(t *testing.T, s *Stream) *testViewer {
	t.Helper()
	profile := srtp.ProtectionProfileAeadAes128Gcm
	context := func(b byte, options ...srtp.ContextOption) *srtp.Context {
		keys := make([]byte, 16+12)
		keys[0] = b
		c, err := srtp.CreateContext(keys[:16], keys[16:], profile, options...)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	a := &testViewer{Viewer: &Viewer{stream: s, end: func(err error) { t.Errorf("viewer ended: %v", err) }}, open: context(1, srtp.SRTPNoReplayProtection()), back: context(2), seen: make(map[uint64]string), t: t}
	a.keys.Out = context(1)
	a.keys.In = context(2)
	for k := range kinds {
		types, _ := match(ofKind(s.codecs, k), []sdp.Format{{Payload: 100, Map: "VP8/90000"}, {Payload: 101, Map: "opus/48000/2"}})
		a.outputs[k].types = &types
	}
	a.send = a.take
	s.join(a.Viewer)
	return a
}

func (a *testViewer) take(b []byte, _ *datagram.Sender) {
	if b[1] >= 192 && b[1] < 224 {
		return // RTCP
	}
	plain, err := a.open.DecryptRTP(nil, b, nil)
	if err != nil {
		a.t.Errorf("packet not encrypted as agreed: %v", err)
		return
	}
	var p rtp.Packet
	err = p.Unmarshal(plain)
	if err != nil {
		a.t.Errorf("packet not understood: %v", err)
		return
	}
	if a.last == 0 {
		a.last = ringStart + uint64(p.SequenceNumber)
	}
	index := packet.Extend(a.last, p.SequenceNumber)
	a.last = max(a.last, index)
	if previous, again := a.seen[index]; again && previous != string(plain) {
		a.t.Errorf("number %d was used for two packets", p.SequenceNumber)
	}
	a.seen[index] = string(plain)
	a.got = append(a.got, p)
}

// frame is the number that a packet's frame has at the source.
func frame(p rtp.Packet) uint32 { return binary.BigEndian.Uint32(p.Payload[3:]) }

func (a *testViewer) sendRTCP(packets ...rtcp.Packet) {
	a.t.Helper()
	b, err := rtcp.Marshal(packets)
	if err == nil {
		b, err = a.back.EncryptRTCP(nil, b, nil)
	}
	if err != nil {
		a.t.Fatal(err)
	}
	a.Receive(b, nil)
}

// requireOrder requires no gaps, monotonic timestamps and one timestamp per frame.
func (a *testViewer) requireOrder() {
	a.t.Helper()
	for i := 1; i < len(a.got); i++ {
		before := a.got[i-1]
		now := a.got[i]
		step := int32(now.Timestamp - before.Timestamp)
		if now.SequenceNumber != before.SequenceNumber+1 || step < 0 || (step == 0) != (frame(now) == frame(before)) {
			a.t.Fatalf("packet %d has number %d, time %d; the one before %d, %d", i, now.SequenceNumber, now.Timestamp, before.SequenceNumber, before.Timestamp)
		}
	}
}
