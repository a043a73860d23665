package ingest

import (
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"

	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/secure"
	"srsx/test/kit/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const (
	opus, vp8, rtx = 111, 96, 97
	congestionID   = 3

	tickTime  = 20 * time.Millisecond // between two frames of sound; every second tick has a picture
	perFrame  = 3                     // packets of a picture
	soundSSRC = 11
	videoSSRC = 12
)

const (
	sessionLines = "v=0\r\no=- 1 2 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=fingerprint:sha-256 AA\r\n"
	audioLines   = "m=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=mid:0\r\na=rtpmap:111 opus/48000/2\r\n"
	videoLines   = "m=video 9 UDP/TLS/RTP/SAVPF 102 96 97 116\r\na=mid:1\r\n" +
		"a=extmap:3 http://www.ietf.org/id/draft-holmer-rmcat-transport-wide-cc-extensions-01\r\n" +
		"a=rtpmap:102 H264/90000\r\na=rtpmap:96 VP8/90000\r\na=rtcp-fb:96 nack\r\na=rtcp-fb:96 transport-cc\r\na=rtcp-fb:96 goog-remb\r\n" +
		"a=rtpmap:97 rtx/90000\r\na=fmtp:97 apt=96\r\na=rtpmap:116 red/90000\r\n"
)

// keyPair returns the keys of both ends of an association.
func keyPair(tb testing.TB) (ours, theirs secure.Keys) {
	tb.Helper()

	context := func(b byte) *srtp.Context {
		c, err := srtp.CreateContext(slices.Repeat([]byte{b}, 16), make([]byte, 12), srtp.ProtectionProfileAeadAes128Gcm)
		if err != nil {
			tb.Fatal(err)
		}

		return c
	}

	return secure.Keys{In: context(1), Out: context(2)}, secure.Keys{In: context(2), Out: context(1)}
}

type countingSession struct{ proxy.Session }

func (countingSession) Count(int64, int64) {}

// encoder feeds a publisher without a network. It must run in a bubble of synctest.
type encoder struct {
	*Publisher

	t         *testing.T
	theirKeys secure.Keys
	heard     []rtcp.Packet

	ticks     uint32
	sequences map[uint32]uint16 // by SSRC
	arrivals  uint16
	wantsKey  bool
	lose      func(p *rtp.Packet) bool // optional
	lost      []*rtp.Packet
}

func newEncoder(t *testing.T) *encoder {
	t.Helper()

	offer, err := ReadOffer([]byte(sessionLines + audioLines + videoLines))
	if err != nil {
		t.Fatal(err)
	}

	e := &encoder{t: t, wantsKey: true, sequences: map[uint32]uint16{soundSSRC: 65_500, videoSSRC: 65_500}}
	e.Publisher = NewPublisher(offer, &secure.Identity{}, countingSession{}, nil)
	e.chooseTracks([]byte(strings.ReplaceAll(sessionLines+audioLines+videoLines, "a=mid", "a=recvonly\r\na=mid")))

	var keys secure.Keys
	keys, e.theirKeys = keyPair(t)
	e.setKeys(keys, func(b []byte, _ *datagram.Sender) { e.heard = append(e.heard, e.theirKeys.DecryptRTCP(b)...) })

	return e
}

// play sends sound and pictures for a time. Each payload ends with the tick of its frame.
func (e *encoder) play(d time.Duration) {
	for range d / tickTime {
		time.Sleep(tickTime)

		if e.ticks%2 == 0 {
			e.sendPicture()
		}
		e.emit(opus, soundSSRC, e.ticks*960, []byte{0, 0})
		e.ticks++
	}
}

func (e *encoder) sendPicture() {
	for i := range perFrame {
		head := []byte{0, 1}
		if i == 0 && e.wantsKey {
			head = []byte{0x10, 0}
		}
		e.emit(vp8, videoSSRC, e.ticks*1800, head)
	}

	e.wantsKey = false
}

func (e *encoder) emit(payloadType uint8, source, stamp uint32, head []byte) {
	p := &rtp.Packet{
		Version: 2, PayloadType: payloadType, SSRC: source, SequenceNumber: e.sequences[source], Timestamp: stamp,
		Payload: binary.BigEndian.AppendUint32(head, e.ticks),
	}
	e.sequences[source]++

	if source == videoSSRC {
		_ = p.SetExtension(congestionID, binary.BigEndian.AppendUint16(nil, e.arrivals))
		e.arrivals++
	}

	if e.lose != nil && e.lose(p) {
		e.lost = append(e.lost, p)
		return
	}
	e.deliver(p)
}

func (e *encoder) deliver(p *rtp.Packet) {
	plain, err := p.Marshal()
	if err != nil {
		e.t.Fatal(err)
	}

	sealed, _ := e.theirKeys.Out.EncryptRTP(nil, plain, nil)
	e.Receive(sealed, nil)
}

// loseOne loses the next packet of a source.
func (e *encoder) loseOne(source uint32) {
	before := len(e.lost)
	e.lose = func(p *rtp.Packet) bool { return p.SSRC == source && len(e.lost) == before }
}

// repeatByRTX sends a lost packet as RFC 4588 says.
func (e *encoder) repeatByRTX(p *rtp.Packet) {
	const source = videoSSRC + 1

	head := rtp.Header{Version: 2, PayloadType: rtx, SSRC: source, SequenceNumber: e.sequences[source], Timestamp: p.Timestamp}
	e.sequences[source]++
	e.deliver(&rtp.Packet{Header: head, Payload: append(binary.BigEndian.AppendUint16(nil, p.SequenceNumber), p.Payload...)})
}

// heardOf returns the feedback of one type.
func heardOf[T rtcp.Packet](all []rtcp.Packet) (found []T) {
	for _, p := range all {
		if p, ok := p.(T); ok {
			found = append(found, p)
		}
	}

	return found
}

// origin is the far end of a link, and its follower.
type origin struct {
	*link

	t         *testing.T
	theirKeys secure.Keys
	got       []rtp.Packet
	empty     []uint8 // the payload types of packets without media
	reports   []rtcp.Packet
	plain     map[[2]uint32]string // by SSRC and sequence number

	isReady, isLeaving bool
	keyFrames, stalls  int
}

// connect adds a link that has no role yet.
func (e *encoder) connect() *origin {
	o := &origin{t: e.t, plain: make(map[[2]uint32]string)}
	o.link = &link{publisher: e.Publisher, upstream: o, line: o, answered: make(chan struct{}, 1), dtls: secure.NewConn(nil, secure.Partner{})}
	o.keys, o.theirKeys = keyPair(e.t)
	e.links = append(e.links, o.link)

	return o
}

func (e *encoder) connectFirst() *origin {
	o := e.connect()
	o.isFirst = true
	o.Switch()

	return o
}

func (o *origin) Ready(after time.Duration) { o.isReady = o.isReady || after < time.Second }
func (o *origin) KeyFrame()                 { o.keyFrames++ }
func (o *origin) WatchesMedia() bool        { return o.isLeaving }
func (o *origin) Stalled(error)             { o.stalls++ }
func (*origin) Flowing()                    {}
func (*origin) Check()                      {}

func (o *origin) Send(b []byte, _ *datagram.Sender) {
	if !describe.IsRTP(b) {
		o.reports = append(o.reports, o.theirKeys.DecryptRTCP(b)...)
		return
	}

	var p rtp.Packet
	plain := o.theirKeys.DecryptRTP(slices.Clone(b), nil)
	if err := p.Unmarshal(plain); err != nil {
		o.t.Fatalf("the origin cannot read a packet: %v", err)
	}

	number := [2]uint32{p.SSRC, uint32(p.SequenceNumber)}
	if earlier, isRepeated := o.plain[number]; isRepeated && earlier != string(plain) {
		o.t.Fatalf("number %d was used for two packets", p.SequenceNumber)
	}
	o.plain[number] = string(plain)

	if len(p.Payload) == 0 {
		o.empty = append(o.empty, p.PayloadType)
		return
	}
	o.got = append(o.got, p)
}

func (o *origin) tell(p rtcp.Packet) { o.Receive(o.theirKeys.EncryptRTCP(p), nil) }

func (o *origin) track(payloadType uint8) []rtp.Packet {
	return slices.DeleteFunc(slices.Clone(o.got), func(p rtp.Packet) bool { return p.PayloadType != payloadType })
}

// gaps counts the places where a track's sequence numbers do not rise by one.
func (o *origin) gaps(payloadType uint8) (count int) {
	all := o.track(payloadType)
	for i := 1; i < len(all); i++ {
		if all[i].SequenceNumber != all[i-1].SequenceNumber+1 {
			count++
		}
	}

	return count
}

// requireAll requires each packet from a tick on, in order.
func (o *origin) requireAll(e *encoder, from uint32) {
	o.t.Helper()

	sounds := int(e.ticks - from)
	pictures := (sounds + 1) / 2 * perFrame
	if len(o.track(opus)) != sounds || len(o.track(vp8)) != pictures || o.gaps(opus)+o.gaps(vp8) > 0 {
		o.t.Errorf("%d packets of sound with %d gaps, and %d of pictures with %d; want %d and %d",
			len(o.track(opus)), o.gaps(opus), len(o.track(vp8)), o.gaps(vp8), sounds, pictures)
	}
}

func tickOf(p rtp.Packet) uint32 { return binary.BigEndian.Uint32(p.Payload[2:]) }
