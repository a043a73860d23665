package simulation

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
	"srsx/fsm"
	"srsx/lb"
	peergroup "srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
	"srsx/proxy/media/splice"
)

// channelPeer is one run of a peer with the real controller of channels, whose runners carry no media.
type channelPeer struct {
	studio     *studio
	id         string
	host       *host
	node       *node.Node
	balancer   *replicated.Balancer
	controller *control.Controller
	publish    control.PublishFunc
	hasViewer  atomic.Bool
	stop       context.CancelFunc
	running    sync.WaitGroup
}

// kindPeers is the kind of the calls from one peer to another.
const kindPeers = 67

func (s *studio) start(id string) {
	p := &channelPeer{studio: s, id: id, host: s.net.start(id)}
	g := peergroup.New(id, id)
	p.balancer = replicated.New(replicated.Config{Group: g, Holder: fsm.Holder{Peer: id, Epoch: uint64(time.Now().UnixNano())}})
	g.Connect(p.backend())
	p.controller = control.New(control.Config{
		Store: p.balancer.Store(), Group: g, ServeAlone: s.servesAlone,
		HasViewers:  func(lb.Stream) bool { return p.hasViewer.Load() },
		IsPublished: func(stream lb.Stream) bool { return s.origin.publisherOf(stream) != nil },
	})
	p.publish = p.controller.Fence(p.connect, func(context.Context, lb.Stream) bool { return true })
	p.controller.Configure(s.definitionsAt(id))
	p.host.Handle(kindPeers, func(_ context.Context, _ string, question []byte) ([]byte, error) {
		return g.Answer(question) //nolint:contextcheck // it has its own timeouts
	})
	d := s.disks[id]
	var err error
	p.node, err = node.Open(context.Background(), node.Config{
		ID: id, Logs: d.logs, Stable: d.logs, Snapshots: d.snapshots, Transport: transport{}, RPC: p.host,
		Start: func(c *raft.Config, m raft.FSM, l raft.LogStore, st raft.StableStore, sn raft.SnapshotStore, t raft.Transport) (node.Consensus, error) {
			return s.group.join(p.host, c, m, l, st, sn, t)
		},
		Observer: p.balancer, Poll: g.AnswerAsVoter,
		Answer:       g.AnswerAsLeader,
		OnLeadership: func(l node.Leadership) { p.balancer.SetLeader(l.Established) },
	})
	if err != nil {
		s.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.running.Go(func() { p.balancer.Run(ctx, p.node) })
	p.running.Go(func() { p.controller.Run(ctx, p.startRunner) })
	s.peers[id] = p
}

func (s *studio) kill(id string) {
	p := s.peers[id]
	delete(s.peers, id)
	p.host.kill()
	p.stop()
	p.controller.Close()
	_ = p.balancer.Close()
	_ = p.node.Close()
	p.running.Wait()
}

// backend reads p.node late, because the controller is made before it.
func (p *channelPeer) backend() peergroup.Backend {
	return peergroup.Backend{
		AskPeer: func(ctx context.Context, id string, q []byte) ([]byte, error) {
			return p.host.Call(ctx, id, kindPeers, q)
		},
		AskLeader: func(ctx context.Context, q []byte) ([]byte, error) { return p.node.Ask(ctx, q) },
		Barrier:   func(ctx context.Context) error { return p.node.Barrier(ctx) },
		Leads:     func() bool { return p.balancer.Leads() && p.node.Decisive() == nil },
		Live: func() (live []peergroup.Member) {
			for _, id := range p.studio.group.ids {
				if id != p.id && p.studio.removed.Load() != id {
					live = append(live, peergroup.Member{ID: id, Name: id})
				}
			}
			return live
		},
	}
}

// channelOrigin has one publisher for each stream. All peers reach it, also across a partition.
type channelOrigin struct {
	dropsFirst bool // for a second publisher, as MediaMTX does; SRS refuses the second

	mu         sync.Mutex
	publishers map[lb.Stream]*channelSink
	changes    map[lb.Stream]int // of the publisher
}

type channelSink struct {
	peer   *channelPeer
	stream lb.Stream
}

var errOtherPublisher = errors.New("the stream has another publisher")

func (p *channelPeer) connect(_ context.Context, stream lb.Stream) (channel.Sink, error) {
	o := &p.studio.origin
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.publishers[stream] != nil && !o.dropsFirst {
		return nil, errOtherPublisher
	}
	o.publishers[stream] = &channelSink{p, stream}
	o.changes[stream]++
	return o.publishers[stream], nil
}

func (o *channelOrigin) publisherOf(stream lb.Stream) *channelSink {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.publishers[stream]
}

func (s *channelSink) Write([]splice.Message) error {
	if s.peer.studio.origin.publisherOf(s.stream) != s {
		return errOtherPublisher
	}
	return nil
}

func (*channelSink) Unpublish() error { return nil }

func (s *channelSink) Close() error {
	o := &s.peer.studio.origin
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.publishers[s.stream] == s {
		delete(o.publishers, s.stream)
	}
	return nil
}

// runner publishes from TakeOver until it ends, and tries again after a refusal.
type runner struct {
	peer   *channelPeer
	name   lb.Stream
	active chan struct{}
	end    context.CancelFunc
	done   chan struct{}
	spec   atomic.Pointer[channel.Spec]
	mark   atomic.Pointer[[]byte] // that it has taken over with; nil in standby

	// onRelease, if it is set, is called by Release, which then finds no key frame.
	onRelease atomic.Pointer[context.CancelFunc]
}

func (p *channelPeer) startRunner(ctx context.Context, spec channel.Spec) control.Runner {
	r := &runner{peer: p, name: spec.Name, active: make(chan struct{}), done: make(chan struct{})}
	r.spec.Store(&spec)
	ctx, r.end = context.WithCancel(ctx)
	p.studio.runners.Store(r, true)
	go func() {
		defer close(r.done)
		defer p.studio.runners.Delete(r)
		select {
		case <-ctx.Done():
		case <-r.active:
		}
		for ctx.Err() == nil {
			r.publishOnce(ctx)
			pause(ctx, 300*time.Millisecond)
		}
	}()
	return r
}

func (r *runner) publishOnce(ctx context.Context) {
	sink, err := r.peer.publish(ctx, r.name)
	if err != nil {
		return
	}
	for pause(ctx, 200*time.Millisecond) && sink.Write(nil) == nil {
	}
	_ = sink.Close()
}

func (*runner) Ready(ctx context.Context) error {
	pause(ctx, 300*time.Millisecond)
	return nil
}

func (r *runner) TakeOver(mark []byte) {
	r.mark.Store(&mark)
	close(r.active)
}

func (r *runner) ReplaceLost() { r.TakeOver(nil) }

func (r *runner) Published(ctx context.Context) error {
	for !r.isPublished() && pause(ctx, 40*time.Millisecond) {
	}
	return ctx.Err()
}

func (r *runner) isPublished() bool {
	sink := r.peer.studio.origin.publisherOf(r.name)
	return sink != nil && sink.peer == r.peer
}

func (r *runner) Release(ctx context.Context) []byte {
	if notify := r.onRelease.Load(); notify != nil {
		(*notify)()
		<-ctx.Done()
	}
	pause(ctx, between(r.peer.studio.random.forEvent(r.name.Name), 0, 2*time.Second)) // until a key frame
	r.Stop()
	return []byte(r.peer.id)
}

func (r *runner) Stop() {
	r.end()
	<-r.done
}

func (r *runner) Update(spec channel.Spec) { r.spec.Store(&spec) }
func (r *runner) Done() <-chan struct{}    { return r.done }

func (r *runner) Status() channel.Status {
	spec := r.spec.Load()
	status := channel.Status{State: channel.OnAir}
	for _, input := range spec.Inputs {
		status.Inputs = append(status.Inputs, channel.InputStatus{Name: input.String(), Pinned: input == spec.Pin})
	}
	return status
}
