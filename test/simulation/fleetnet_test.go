package simulation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
)

// fleetNetwork connects the peers of a [fleet]. It delays and counts messages, and loses none.
type fleetNetwork struct {
	hosts map[string]*fleetHost // fixed before the first peer starts
	delay func(from, to *fleetHost) time.Duration
}

// traffic counts what a host has sent: requests and replies. The bytes are those of the payloads,
// with an estimate for raft's headers.
type traffic struct{ messages, bytes int64 }

// Sizes of raft's messages in MessagePack, with ids of 36 bytes.
const (
	raftHeaderSize = 200
	raftEntrySize  = 70 // without its data
)

// fleetHost is a peer's end of the network. It implements node.RPC, node.Transport and
// node.Processes.
type fleetHost struct {
	node.Transport // nil: the methods that the cluster never calls

	net      *fleetNetwork
	id       string
	region   int
	life     context.Context //nolint:containedctx // ends with the process
	die      context.CancelFunc
	requests chan raft.RPC
	handlers sync.Map // handler by kind

	messages, bytes atomic.Int64
}

func (n *fleetNetwork) add(id string, region int) *fleetHost {
	h := &fleetHost{net: n, id: id, region: region, requests: make(chan raft.RPC)}
	h.life, h.die = context.WithCancel(context.Background())
	n.hosts[id] = h
	return h
}

func (h *fleetHost) sent() traffic { return traffic{h.messages.Load(), h.bytes.Load()} }

// carry returns when a message has arrived, or with an error if either end has died.
func (h *fleetHost) carry(to *fleetHost, size int) error {
	if to != h && h.life.Err() == nil {
		h.messages.Add(1)
		h.bytes.Add(int64(size))
		time.Sleep(h.net.delay(h, to))
	}
	if h.life.Err() != nil || to.life.Err() != nil {
		return syscall.ECONNRESET
	}
	return nil
}

func (h *fleetHost) Handle(kind byte, answer func(ctx context.Context, from string, request []byte) ([]byte, error)) {
	h.handlers.Store(kind, handler(answer))
}

func (h *fleetHost) Call(ctx context.Context, id string, kind byte, request []byte) ([]byte, error) {
	to := h.net.hosts[id]
	registered, _ := to.handlers.Load(kind)
	answer, ok := registered.(handler)
	if err := h.carry(to, len(request)); err != nil || !ok {
		return nil, fmt.Errorf("%w: call %s", node.ErrUnsent, id)
	}
	reply, err := answer(ctx, h.id, request)
	return reply, errors.Join(err, to.carry(h, len(reply)), ctx.Err())
}

func (h *fleetHost) AwaitDeath(ctx context.Context, id string) error {
	select {
	case <-h.net.hosts[id].life.Done():
		time.Sleep(3 * h.net.delay(h, h.net.hosts[id])) // the reset, and a refused dial
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h *fleetHost) Dead(_ context.Context, id string) bool { return h.net.hosts[id].life.Err() != nil }

func (h *fleetHost) Consumer() <-chan raft.RPC                               { return h.requests }
func (h *fleetHost) LocalAddr() raft.ServerAddress                           { return raft.ServerAddress(h.id) }
func (h *fleetHost) EncodePeer(_ raft.ServerID, a raft.ServerAddress) []byte { return []byte(a) }
func (h *fleetHost) DecodePeer(b []byte) raft.ServerAddress                  { return raft.ServerAddress(b) }
func (h *fleetHost) SetHeartbeatHandler(func(raft.RPC))                      {}
func (h *fleetHost) Close() error                                            { return nil }

// exchange passes a request to the raft of another host, and copies its reply into resp.
func exchange[Response any](h *fleetHost, id raft.ServerID, rpc raft.RPC, size int, resp *Response) error {
	to := h.net.hosts[string(id)]
	replies := make(chan raft.RPCResponse, 1)
	if err := h.carry(to, raftHeaderSize+size); err != nil {
		return err
	}
	rpc.RespChan = replies
	for requests := to.requests; ; requests = nil {
		select {
		case requests <- rpc:
		case reply := <-replies:
			if r, ok := reply.Response.(*Response); ok {
				*resp = *r
			}
			return errors.Join(reply.Error, to.carry(h, raftHeaderSize))
		case <-to.life.Done():
			return syscall.ECONNRESET
		}
	}
}

func (h *fleetHost) AppendEntries(id raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	size := 0
	for _, entry := range req.Entries {
		size += raftEntrySize + len(entry.Data)
	}
	return exchange(h, id, raft.RPC{Command: new(*req)}, size, resp)
}

func (h *fleetHost) InstallSnapshot(
	id raft.ServerID, _ raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	return exchange(h, id, raft.RPC{Command: req, Reader: data}, int(req.Size), resp)
}

func (h *fleetHost) RequestVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return exchange(h, id, raft.RPC{Command: req}, 0, resp)
}

func (h *fleetHost) RequestPreVote(
	id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return exchange(h, id, raft.RPC{Command: req}, 0, resp)
}

func (h *fleetHost) TimeoutNow(id raft.ServerID, _ raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	return exchange(h, id, raft.RPC{Command: req}, 0, resp)
}
