package relay

import (
	"sync"

	"srsx/proxy/datagram"
	"srsx/proxy/webrtc/stun"
)

// Endpoint consumes and produces the datagrams of one flow. The relay chooses the client's path.
type Endpoint interface {
	// Run starts at the client's first valid check and returns why the session ended. send queues b
	// in out, or sends it at once if out is nil.
	Run(send func(b []byte, out *datagram.Sender)) error
	// Receive handles a client datagram. It must not block or retain b.
	Receive(b []byte, out *datagram.Sender)
	// Close stops Run. It may be called before Run.
	Close()
}

// here is an endpoint as an upstream.
type here struct{ Endpoint }

func (h here) start(work *sync.WaitGroup, take datagram.Take, ended func(error)) error {
	work.Go(func() {
		ended(h.Run(func(b []byte, out *datagram.Sender) { take(b, datagram.Way{}, out) }))
	})
	return nil
}

func (h here) write(b []byte, out *datagram.Sender) { h.Receive(b, out) }

func (h here) close() error {
	h.Close()
	return nil
}

// answer answers a check that came by a path, as the other side would.
func (f *flow) answer(p *path, name []byte, m *stun.Message) {
	if v := f.verifier(name); v != nil {
		f.takeTransaction(m.Transaction)
		p.send(v.Answer(m, p.way.Remote), nil)
	}
}

// RestartLocal adds the credentials of an ICE restart to a flow that terminates at this peer. It
// reports whether there is such a flow.
func (r *Relay) RestartLocal(id, ufrag, password string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.flows[id]
	if f == nil || !f.local {
		return false
	}
	r.addUfragLocked(f, ufrag, password)
	return true
}
