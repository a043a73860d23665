package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// tappedPeer runs memberlist on the real transport, and records what it sends. A damaged message can name any
// address, so the peer reaches only those that the test has allowed.
type tappedPeer struct {
	*transport

	gossip  *Gossip
	allowed sync.Map // set of addresses

	sentMu sync.Mutex
	sent   []wireMessage // the first ones
}

// wireMessage is a message without its label.
type wireMessage struct {
	way  uint8
	data []byte
}

// The ways by which a message reaches a peer.
const (
	asPacket uint8 = iota
	asRequest
	asReply
	ways
)

var errNotAllowed = errors.New("the address is not of this test")

func must(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Fatal(err)
	}
}

// startTapped uses fixed ids, so that a saved input means the same in the next run.
func startTapped(tb testing.TB, number int, e Encryption) *tappedPeer {
	tb.Helper()

	port, err := listen("127.0.0.1:0", "srsx", netip.MustParseAddr("127.0.0.1"), nil)
	must(tb, err)

	p := &tappedPeer{transport: port}
	p.allowed.Store(port.advertise.String(), true)

	p.gossip, err = Open(tb.Context(), Config{
		Meta: Meta{
			ID: fmt.Sprintf("aaaaaaaa-0000-4000-8000-%012d", number), Name: fmt.Sprint("p", number), Version: "1.0", Commands: 1, Epoch: 1,
			ClusterAddr: "p.test:12026", SystemAddr: "p.test:12025",
		},
		Label: "srsx", Listen: "127.0.0.1:0", Encryption: e, Log: slog.New(slog.DiscardHandler),
		tune: func(c *memberlist.Config) {
			c.Transport = p
			c.GossipInterval = 5 * time.Millisecond
			c.ProbeInterval = 1000 * time.Hour // only the test pings
			c.ProbeTimeout = time.Minute
			c.PushPullInterval = 0
		},
	})
	must(tb, err)
	tb.Cleanup(func() { _ = p.gossip.Close() })

	return p
}

func (p *tappedPeer) record(way uint8, b []byte) {
	p.sentMu.Lock()
	defer p.sentMu.Unlock()

	data := bytes.TrimPrefix(b, []byte(p.prefix))
	if len(data) > 0 && len(p.sent) < 100 {
		p.sent = append(p.sent, wireMessage{way, bytes.Clone(data)})
	}
}

func (p *tappedPeer) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	if _, ok := p.allowed.Load(to.Addr); !ok {
		return time.Time{}, errNotAllowed
	}

	p.record(asPacket, b)

	return p.transport.WriteToAddress(b, to)
}

func (p *tappedPeer) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if _, ok := p.allowed.Load(to.Addr); !ok {
		return nil, errNotAllowed
	}

	conn, err := p.transport.DialAddressTimeout(to, timeout)

	return tappedConn{conn, p}, err
}

type tappedConn struct {
	net.Conn

	peer *tappedPeer
}

func (c tappedConn) Write(b []byte) (int, error) {
	c.peer.record(asRequest, b)
	c.peer.record(asReply, b)

	return c.Conn.Write(b)
}

// ping returns when the other peer has read all earlier packets.
func (p *tappedPeer) ping(tb testing.TB, other *tappedPeer) {
	tb.Helper()

	_, err := p.gossip.list.Load().Ping(other.gossip.id, net.UDPAddrFromAddrPort(other.advertise))
	must(tb, err)
}

// realMessages returns what a second peer sends to p, from its join to its leave.
func (p *tappedPeer) realMessages(tb testing.TB) []wireMessage {
	tb.Helper()

	other := startTapped(tb, 2, p.gossip.cfg.Encryption)
	other.allowed.Store(p.advertise.String(), true)
	p.allowed.Store(other.advertise.String(), true)

	must(tb, other.gossip.Join(tb.Context(), p.advertise.String()))
	other.ping(tb, p)
	p.ping(tb, other)

	likePadding := bytes.Repeat([]byte{0xff}, 20) // and more of it than the message has bytes
	must(tb, other.gossip.Send(tb.Context(), p.gossip.id, likePadding))
	must(tb, other.gossip.list.Load().SendToAddress(memberlist.Address{Addr: p.advertise.String()}, likePadding))
	_ = other.gossip.Leave(tb.Context()) // a timeout only costs a seed

	other.sentMu.Lock()
	defer other.sentMu.Unlock()

	return slices.Clone(other.sent)
}

// receive gives p a message. For a reply, p calls the listener.
func (p *tappedPeer) receive(t *testing.T, m wireMessage, listener net.Listener) {
	t.Helper()

	labelled := append([]byte(p.prefix), m.data...)

	switch m.way {
	case asPacket:
		_, _ = p.WriteTo(labelled, p.advertise.String()) // it may be too long

	case asRequest:
		conn, err := net.Dial("tcp", p.advertise.String())
		must(t, err)
		sendAndDrain(conn, labelled)

	default:
		var joining sync.WaitGroup
		joining.Go(func() { _, _ = p.gossip.list.Load().Join([]string{listener.Addr().String()}) })

		conn, err := listener.Accept()
		must(t, err)
		sendAndDrain(conn, m.data)
		joining.Wait()
	}
}

func sendAndDrain(conn net.Conn, data []byte) {
	_, _ = conn.Write(data)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}

	_, _ = io.Copy(io.Discard, conn)
	_ = conn.Close()
}

// FuzzPort requires that a peer still answers after any message, at each step of turning encryption on.
func FuzzPort(f *testing.F) {
	ring, err := memberlist.NewKeyring(nil, make([]byte, 32))
	must(f, err)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(f, err)
	f.Cleanup(func() { _ = listener.Close() })

	var peers []*tappedPeer
	for step, e := range []Encryption{{}, {Keyring: ring, AcceptPlain: true, SendPlain: true}, {Keyring: ring, AcceptPlain: true}, {Keyring: ring}} {
		p := startTapped(f, 1, e)
		p.allowed.Store(listener.Addr().String(), true)
		peers = append(peers, p)

		for _, m := range p.realMessages(f) {
			f.Add(uint8(step), m.way, m.data)

			for _, at := range []int{0, versionOffset} {
				damaged := bytes.Clone(m.data)
				damaged[at] ^= 1
				f.Add(uint8(step), m.way, damaged)
			}
		}
	}

	f.Fuzz(func(t *testing.T, step, way uint8, data []byte) {
		p := peers[int(step)%len(peers)]
		p.receive(t, wireMessage{way % ways, data}, listener)
		p.ping(t, p)
	})
}

func TestPaddedVersionIsFoundInPiecesOfAnySize(t *testing.T) {
	for text, want := range map[string]error{
		"label\x0a\x00\x00\x00\x40\x00rest": errPadded,
		"label\x0a\x00\x00\x00\x40\x01\x00": nil,
		"label\x06\x00\x00\x00\x40\x00rest": nil,
	} {
		for size := 1; size <= len(text); size++ {
			head := streamHead{labelSize: len("label")}

			var err error
			for piece := range slices.Chunk([]byte(text), size) {
				err = head.check(piece)
			}

			if !errors.Is(err, want) {
				t.Errorf("%q in pieces of %d: %v; want %v", text, size, err, want)
			}
		}
	}
}
