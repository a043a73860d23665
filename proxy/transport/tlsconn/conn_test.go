package tlsconn_test

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/tlstest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// tcpPair returns the two ends of a connection.
func tcpPair(t *testing.T) (client, server *net.TCPConn) {
	t.Helper()
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()                                                //nolint:errcheck // it has done its job
	client, err = net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr)) //nolint:errcheck // always TCP
	if err != nil {
		t.Fatal(err)
	}
	server, err = ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	_ = client.SetDeadline(time.Now().Add(time.Minute))
	t.Cleanup(func() {
		_ = client.Close()
		_ = server.Close()
	})
	return client, server
}

func connect(t *testing.T, site *tlstest.Site) (*tlstest.Client, *tlsconn.Conn) {
	t.Helper()
	client, server := tcpPair(t)
	return site.Encrypt(t, client, server)
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.Read(b)
	return b
}

// requireTransfer sends several batches of records.
func requireTransfer(t *testing.T, from io.Writer, to io.Reader) {
	t.Helper()
	want := randomBytes(200_001)
	sent := make(chan error, 1)
	go func() {
		_, err := from.Write(want)
		sent <- err
	}()
	got := make([]byte, len(want))
	if _, err := io.ReadFull(to, got); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("other bytes arrived, or %v", err)
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
}

func TestDataArrivesInEveryKindOfSession(t *testing.T) {
	for name, configure := range map[string]func(*tls.Config){
		"TLS 1.3":              func(*tls.Config) {},
		"TLS 1.3 with tickets": func(c *tls.Config) { c.ClientSessionCache = tls.NewLRUClientSessionCache(1) },
		"TLS 1.2 with tickets": func(c *tls.Config) {
			c.MaxVersion = tls.VersionTLS12
			c.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		},
		"TLS 1.2 with CBC": func(c *tls.Config) {
			c.MaxVersion = tls.VersionTLS12
			c.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA}
		},
	} {
		t.Run(name, func(t *testing.T) {
			site := tlstest.NewSite(t)
			configure(site.Client)
			for _, resumes := range []bool{false, site.Client.ClientSessionCache != nil} {
				client, conn := connect(t, site)
				requireTransfer(t, conn, client)
				requireTransfer(t, client, conn)
				if got := conn.ConnectionState().DidResume; got != resumes {
					t.Errorf("resumed: %t; want %t", got, resumes)
				}
			}
		})
	}
}

// fill writes until the client's buffers are full, and returns the number of written bytes.
func fill(t *testing.T, conn *tlsconn.Conn, b []byte) int {
	t.Helper()
	_ = conn.SetWriteDeadline(time.Now().Add(300 * time.Millisecond))
	n, err := conn.Write(b)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("Write to a client that does not read = %d, %v; want a timeout", n, err)
	}
	_ = conn.SetWriteDeadline(time.Time{})
	return n
}

// smallBuffers returns a connection that holds some hundred KB.
func smallBuffers(t *testing.T) (*tlstest.Client, *tlsconn.Conn) {
	t.Helper()
	client, server := tcpPair(t)
	_ = client.SetReadBuffer(64 << 10)
	_ = server.SetWriteBuffer(32 << 10)
	return tlstest.NewSite(t).Encrypt(t, client, server)
}

func TestWriteContinuesAfterATimeout(t *testing.T) {
	client, conn := smallBuffers(t)
	want := randomBytes(2 << 20)
	n := fill(t, conn, want)
	n += fill(t, conn, want[n:])
	go func() {
		_, _ = conn.Write(want[n:])
		_ = conn.Close()
	}()
	if got, err := io.ReadAll(client); err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %d other bytes, %v; want %d", len(got), err, len(want))
	}
}

func TestCloseDeliversAllThatWasWritten(t *testing.T) {
	client, conn := smallBuffers(t)
	sent := randomBytes(2 << 20)
	n := fill(t, conn, sent)
	_ = conn.Close()
	// A batch that was counted only in part may be missing too.
	least := n - 64<<10
	if got, _ := io.ReadAll(client); len(got) < least || !bytes.HasPrefix(sent, got) {
		t.Errorf("got %d of %d bytes, or other ones", len(got), n)
	}
}

func TestOnlyAnOrderlyCloseSendsCloseNotify(t *testing.T) {
	site := tlstest.NewSite(t)
	client, conn := connect(t, site)
	_ = conn.Close()
	const alertSize = 5 + 2 + 1 + 16 // header, alert, type and tag
	if raw, err := io.ReadAll(client.TCP); len(raw) != alertSize || err != nil {
		t.Errorf("after Close the client got %d bytes, %v; want an alert", len(raw), err)
	}

	client, conn = connect(t, site)
	_ = conn.CloseWrite()
	if rest, err := io.ReadAll(client); len(rest) > 0 || err != nil {
		t.Errorf("after CloseWrite the client read %q, %v; want the end", rest, err)
	}
	requireTransfer(t, client, conn)

	far, near := tcpPair(t)
	client, conn = site.Encrypt(t, far, near)
	_ = near.SetLinger(0)
	_ = conn.Close()
	if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("after a reset the client read %v", err)
	}
}

// An event loop has the session, while the owner of the old connection still closes it.
func TestReleasedConnLeavesItsSessionAlone(t *testing.T) {
	far, near := tcpPair(t)
	client, conn := tlstest.NewSite(t).Encrypt(t, far, near)
	file, err := near.File()
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.FileConn(file)
	_ = file.Close()
	if err != nil {
		t.Fatal(err)
	}
	next := tlsconn.Attach(conn.Release(), socket.(*net.TCPConn)) //nolint:errcheck // it was TCP before
	defer next.Close()                                            //nolint:errcheck // the test is over
	_, err = conn.Write([]byte("late"))
	if !errors.Is(err, net.ErrClosed) {
		t.Errorf("Write after Release = %v", err)
	}
	_ = conn.Close()
	requireTransfer(t, next, client)
}
