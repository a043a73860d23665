package port

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"path/filepath"
	"testing"
	"time"
	"uuid"

	"srsx/cluster/transport/keyring"
)

// These attackers lack only the key. They control the network and know earlier handshakes.

// victim is a port with the given key. Its RPC service must not be reached.
func victim(t *testing.T, name string, key keyring.Key) *Port {
	t.Helper()
	ring, err := keyring.Open(filepath.Join(t.TempDir(), "keyring"), key)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Listen(t.Context(), "127.0.0.1:0", Config{
		NodeID: uuid.New().String(), NodeName: name, ClusterName: "test", Keys: ring, HandshakeTimeout: 10 * time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		_ = p.Serve(context.Background())
	}()
	t.Cleanup(func() {
		_ = p.Close()
		<-served
	})
	p.Handle(KindRPC, func(_ context.Context, c *Conn) { _ = c.Close() })
	return p
}

func connect(t *testing.T, addr net.Addr) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(10 * time.Second))
	return c
}

// trap accepts one connection and runs attack on it.
func trap(t *testing.T, attack func(net.Conn)) Target {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		c, err := ln.Accept()
		if err != nil {
			return
		}
		defer func() { _ = c.Close() }()
		_ = c.SetDeadline(time.Now().Add(10 * time.Second))
		attack(c)
	}()
	t.Cleanup(func() {
		_ = ln.Close()
		<-done
	})
	return Target{Addr: ln.Addr().String()}
}

func attackerTLS(t *testing.T) *tls.Config {
	t.Helper()
	cert, err := throwawayCertificate()
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{cert}, InsecureSkipVerify: true, MinVersion: tls.VersionTLS13}
}

// copyMessage passes one message on and returns its body.
func copyMessage(to io.Writer, from io.Reader) ([]byte, error) {
	var seen bytes.Buffer
	body, err := readMessage(io.TeeReader(from, &seen))
	if _, werr := to.Write(seen.Bytes()); err == nil {
		err = werr
	}
	return body, err
}

func TestManInTheMiddleIsRefused(t *testing.T) {
	key := keyring.Generate()
	dialer := victim(t, "dialer", key)
	acceptor := victim(t, "acceptor", key)
	config := attackerTLS(t)
	relayed := make(chan error, 1)
	relay := trap(t, func(fromDialer net.Conn) {
		relayed <- func() error {
			toAcceptor, err := net.Dial("tcp", acceptor.Addr().String())
			if err != nil {
				return err
			}
			defer func() { _ = toAcceptor.Close() }()
			_, err = io.CopyN(toAcceptor, fromDialer, preludeSize)
			if err != nil {
				return err
			}
			_, err = copyMessage(fromDialer, toAcceptor)
			if err != nil {
				return err
			}
			d := tls.Server(fromDialer, config)
			a := tls.Client(toAcceptor, config)
			for _, step := range []struct{ to, from net.Conn }{{a, d}, {d, a}, {a, d}, {d, a}} { // hellos, proofs
				_, err = copyMessage(step.to, step.from)
				if err != nil {
					return err
				}
			}
			return nil
		}()
	})
	c, err := dialer.Dial(t.Context(), KindRPC, relay)
	if err == nil {
		_ = c.Close()
		t.Fatal("Dial through a man in the middle = nil; want it refused")
	}
	if !errors.Is(err, ErrUntrusted) {
		t.Errorf("Dial = %v; want ErrUntrusted", err)
	}
	// The relay succeeds until the acceptor checks the dialer's proof.
	if err := <-relayed; !errors.Is(err, ErrUntrusted) {
		t.Errorf("man in the middle relayed until %v; want until ErrUntrusted", err)
	}
}

func TestReplayedProofIsRefused(t *testing.T) {
	key := keyring.Generate()
	dialer := victim(t, "dialer", key)
	acceptor := victim(t, "acceptor", key)
	genuine := dialer.newHandshake(connect(t, acceptor.Addr()), roleDialer, KindRPC)
	if err := genuine.dial(t.Context()); err != nil {
		t.Fatalf("genuine handshake = %v; want it to pass", err)
	}
	recorded := genuine.proof(roleDialer, genuine.keys[0])

	replay := connect(t, acceptor.Addr())
	_, err := replay.Write(genuine.prelude.encode())
	if err != nil {
		t.Fatal(err)
	}
	_, err = readMessage(replay)
	if err != nil {
		t.Fatal(err)
	}
	channel := tls.Client(replay, attackerTLS(t))
	err = writeMessage(channel, codeOK, genuine.self.encode())
	if err != nil {
		t.Fatal(err)
	}
	_, err = readMessage(channel)
	if err != nil {
		t.Fatalf("hello was refused: %v; want it heard, it is genuine", err)
	}
	err = writeMessage(channel, codeOK, recorded)
	if err != nil {
		t.Fatal(err)
	}
	_, err = readMessage(channel)
	if !errors.Is(err, ErrUntrusted) {
		t.Errorf("replayed proof = %v; want ErrUntrusted", err)
	}
}

func TestReflectedProofIsRefused(t *testing.T) {
	dialer := victim(t, "dialer", keyring.Generate())
	config := attackerTLS(t)
	mirror := trap(t, func(c net.Conn) {
		if _, err := io.CopyN(io.Discard, c, preludeSize); err != nil {
			return
		}
		_ = writeMessage(c, codeOK, nil)
		channel := tls.Server(c, config)
		if _, err := readMessage(channel); err != nil {
			return
		}
		_ = writeMessage(channel, codeOK, hello{node: uuid.New(), clusterName: "test", nodeName: "mirror"}.encode())
		proof, err := readMessage(channel)
		if err != nil {
			return
		}
		_ = writeMessage(channel, codeOK, proof)
	})
	c, err := dialer.Dial(t.Context(), KindRPC, mirror)
	if err == nil {
		_ = c.Close()
		t.Fatal("Dial of a mirror = nil; want it refused")
	}
	if !errors.Is(err, ErrUntrusted) {
		t.Errorf("Dial = %v; want ErrUntrusted", err)
	}
}

func TestTamperedPreludeIsRefused(t *testing.T) {
	key := keyring.Generate()
	dialer := victim(t, "dialer", key)
	acceptor := victim(t, "acceptor", key)
	relay := trap(t, func(fromDialer net.Conn) {
		toAcceptor, err := net.Dial("tcp", acceptor.Addr().String())
		if err != nil {
			return
		}
		defer func() { _ = toAcceptor.Close() }()
		first := make([]byte, preludeSize)
		_, err = io.ReadFull(fromDialer, first)
		if err != nil {
			return
		}
		first[0] = byte(KindLiveness) // TLS itself is left alone
		_, _ = toAcceptor.Write(first)
		back := make(chan struct{})
		go func() {
			defer close(back)
			_, _ = io.Copy(fromDialer, toAcceptor)
		}()
		_, _ = io.Copy(toAcceptor, fromDialer)
		_ = toAcceptor.Close()
		<-back
	})
	c, err := dialer.Dial(t.Context(), KindRPC, relay)
	if err == nil {
		_ = c.Close()
	}
	if !errors.Is(err, ErrUntrusted) {
		t.Errorf("Dial with a changed kind = %v; want ErrUntrusted", err)
	}
}

func TestNewerProtocolVersionIsRefused(t *testing.T) {
	p := victim(t, "a", keyring.Generate())
	c := connect(t, p.Addr())
	_, _ = c.Write(prelude{kind: KindRPC, version: 9, auth: authKey}.encode())
	if _, err := readMessage(c); !errors.Is(err, ErrIncompatible) {
		t.Errorf("answer to version 9 = %v; want ErrIncompatible", err)
	}
}
