package port

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"uuid"

	"srsx/cluster/transport/keyring"
)

// dialDuring runs change during a handshake and returns the result of admit.
func dialDuring(t *testing.T, dialer, acceptor *Port, change func()) error {
	t.Helper()
	h := dialer.newHandshake(connect(t, acceptor.Addr()), roleDialer, KindRPC)
	change()
	if err := h.dial(t.Context()); err != nil {
		t.Fatalf("handshake = %v; want it to pass", err)
	}
	defer func() { _ = h.conn.Close() }()
	return dialer.admit(h)
}

func TestClusterJoinedDuringHandshake(t *testing.T) {
	key := keyring.Generate()
	dialer := victim(t, "dialer", key)
	acceptor := victim(t, "acceptor", key)
	join := func(p *Port, id string) func() {
		return func() {
			if err := p.SetClusterID(id); err != nil {
				t.Error(err)
			}
		}
	}
	id := uuid.New().String()
	if err := dialDuring(t, dialer, acceptor, join(dialer, id)); !errors.Is(err, ErrOtherCluster) {
		t.Errorf("two former newcomers = %v; want ErrOtherCluster", err)
	}
	other := victim(t, "other", key)
	join(acceptor, id)()
	if err := dialDuring(t, other, acceptor, join(other, id)); err != nil {
		t.Errorf("a newcomer let into the acceptor's cluster = %v; want nil", err)
	}
}

func TestKeyRemovedDuringHandshake(t *testing.T) {
	old := keyring.Generate()
	fresh := keyring.Generate()
	dialer := victim(t, "dialer", old)
	acceptor := victim(t, "acceptor", old)
	keys := dialer.config.Keys
	err := dialDuring(t, dialer, acceptor, func() {
		for _, err := range []error{keys.Install(fresh), keys.Use(fresh.Fingerprint()), keys.Remove(old.Fingerprint())} {
			if err != nil {
				t.Error(err)
			}
		}
	})
	if !errors.Is(err, ErrUntrusted) {
		t.Errorf("admission by a removed key = %v; want ErrUntrusted", err)
	}
}

// endsWith is a connection whose Read fails.
type endsWith struct {
	net.Conn
	err error
}

func (c endsWith) Read([]byte) (int, error) { return 0, &net.OpError{Op: "read", Err: c.err} }

func TestOnlyEOFOrResetCanMeanDeath(t *testing.T) {
	p := victim(t, "a", keyring.Generate())
	gone := victim(t, "gone", keyring.Generate())
	open := connect(t, gone.Addr())
	_ = gone.Close() // its address refuses from now on
	for cause, death := range map[error]bool{
		io.EOF: true, syscall.ECONNRESET: true,
		syscall.ETIMEDOUT: false, syscall.EHOSTUNREACH: false, net.ErrClosed: false,
	} {
		link := &Conn{Conn: endsWith{open, cause}, port: p, tcp: open, peer: Peer{Addr: gone.Addr().String()}}
		if _, err := p.awaitClose(t.Context(), link); errors.Is(err, ErrProcessDied) != death {
			t.Errorf("link that ended by %v, then a refusal = %v; want death: %v", cause, err, death)
		}
	}
}
