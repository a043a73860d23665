package port_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"srsx/cluster/transport/keyring"
	"srsx/cluster/transport/port"
	"srsx/cluster/transport/rpc"
)

// Fixed ids let a saved input pass the handshake in the next run.
const (
	fuzzedID  = "aaaaaaaa-0000-4000-8000-000000000001"
	callerID  = "aaaaaaaa-0000-4000-8000-000000000002"
	witnessID = "aaaaaaaa-0000-4000-8000-000000000003"
)

// services is a port with RPC and Raft's transport. It answers each request, and runs no consensus.
type services struct {
	*peer

	calls *rpc.Exchange
	raft  *raft.NetworkTransport
}

func must(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Fatal(err)
	}
}

// startServices finds all other peers at one address. keys may be nil.
func startServices(tb testing.TB, id string, keys *keyring.Ring, othersAt string) *services {
	tb.Helper()

	p := open(tb, id, withCluster("test", fuzzedID), func(c *port.Config) {
		c.NodeID = id
		c.Log = nil
		c.Resolve = func(string) string { return othersAt }
		if keys != nil {
			c.Keys = keys
		}
	})

	s := &services{peer: p, calls: rpc.New(p.Port, rpc.Config{})}
	s.calls.Handle(1, func(_ context.Context, _ port.Peer, payload []byte) ([]byte, error) { return payload, nil })
	s.raft = raft.NewNetworkTransportWithLogger(p.Raft(), 1, waitTimeout, hclog.NewNullLogger())

	go s.answerRaft(tb.Context())
	serve(tb, p)
	tb.Cleanup(s.hangUp)

	return s
}

func (s *services) answerRaft(ctx context.Context) {
	for {
		select {
		case request := <-s.raft.Consumer():
			if request.Reader != nil {
				_, _ = io.Copy(io.Discard, request.Reader)
			}
			request.Respond(struct{}{}, nil)
		case <-ctx.Done():
			return
		}
	}
}

func (s *services) hangUp() {
	_ = s.calls.Close()
	_ = s.raft.Close()
}

// relayOnce passes one connection on to an address, and returns what its client has sent.
func relayOnce(listener net.Listener, to string) []byte {
	client, err := listener.Accept()
	if err != nil {
		return nil
	}
	defer func() { _ = client.Close() }()

	server, err := net.Dial("tcp", to)
	if err != nil {
		return nil
	}
	defer func() { _ = server.Close() }()

	go func() { _, _ = io.Copy(client, server) }()

	var sent bytes.Buffer
	_, _ = io.Copy(server, io.TeeReader(client, &sent))

	return sent.Bytes()
}

// realDialogues returns what a real peer sends on a connection for RPC, and on one for Raft.
func realDialogues(tb testing.TB, to *services, keys *keyring.Ring) [][]byte {
	tb.Helper()

	relay, err := net.Listen("tcp", "127.0.0.1:0")
	must(tb, err)
	defer func() { _ = relay.Close() }()

	var relays sync.WaitGroup
	dialogues := make([][]byte, 2)
	for i := range dialogues {
		relays.Go(func() { dialogues[i] = relayOnce(relay, to.Addr().String()) })
	}

	caller := startServices(tb, callerID, keys, relay.Addr().String())
	_, err = caller.calls.Call(tb.Context(), port.Target{ID: fuzzedID}, 1, []byte("question"))
	must(tb, err)

	entries := &raft.AppendEntriesRequest{Term: 2, Entries: []*raft.Log{{Index: 1, Term: 2, Data: []byte("entry")}}}
	must(tb, caller.raft.AppendEntries(fuzzedID, fuzzedID, entries, &raft.AppendEntriesResponse{}))
	must(tb, caller.raft.RequestPreVote(fuzzedID, fuzzedID, &raft.RequestPreVoteRequest{Term: 3}, &raft.RequestPreVoteResponse{}))
	must(tb, caller.raft.RequestVote(fuzzedID, fuzzedID, &raft.RequestVoteRequest{Term: 3}, &raft.RequestVoteResponse{}))
	must(tb, caller.raft.TimeoutNow(fuzzedID, fuzzedID, &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{}))
	must(tb, caller.raft.InstallSnapshot(fuzzedID, fuzzedID, &raft.InstallSnapshotRequest{Size: 5}, &raft.InstallSnapshotResponse{}, strings.NewReader("state")))

	caller.hangUp()
	relays.Wait()

	return dialogues
}

// FuzzPort requires that a port still serves a peer after any connection. With a key the input reaches crypto/tls.
// Without one it passes the handshake, and reaches RPC and the decoder of Raft's transport.
func FuzzPort(f *testing.F) {
	fuzzed := make(map[bool]*services)
	witnesses := make(map[bool]*services)

	for _, keys := range []*keyring.Ring{nil, ring(f, keyring.Generate())} {
		hasKey := keys != nil
		fuzzed[hasKey] = startServices(f, fuzzedID, keys, "")
		witnesses[hasKey] = startServices(f, witnessID, keys, fuzzed[hasKey].Addr().String())

		for _, dialogue := range realDialogues(f, fuzzed[hasKey], keys) {
			f.Add(hasKey, dialogue)
			f.Add(hasKey, dialogue[:len(dialogue)/2])

			if reply := replyTo(f, fuzzed[hasKey], dialogue); !hasKey && bytes.Contains(dialogue, []byte("entry")) {
				const emptyAnswer = "\xa0\x80" // in MessagePack: no error, and no fields
				if !bytes.HasSuffix(reply, bytes.Repeat([]byte(emptyAnswer), 5)) {
					f.Fatalf("a repeated dialogue does not reach Raft: %q", reply)
				}
			}
		}
	}

	f.Fuzz(func(t *testing.T, hasKey bool, dialogue []byte) {
		replyTo(t, fuzzed[hasKey], dialogue)
		must(t, witnesses[hasKey].raft.TimeoutNow(fuzzedID, fuzzedID, &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{}))
	})
}

// replyTo returns when the port has closed the connection.
func replyTo(tb testing.TB, s *services, dialogue []byte) []byte {
	tb.Helper()

	conn, err := net.Dial("tcp", s.Addr().String())
	must(tb, err)
	defer func() { _ = conn.Close() }()

	_, _ = conn.Write(dialogue)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}

	reply, _ := io.ReadAll(conn)

	return reply
}
