package replicated_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/replicated"
	"srsx/test/kit/waittest"
)

// log is a fake cluster. Peer 0 leads, and every connected peer applies an entry before Propose
// returns.
type log struct {
	mu      sync.Mutex // guards what follows
	entries []entry
	peers   []*peer

	usageReports atomic.Int64
}

type entry struct {
	at       time.Time
	commands []fsm.Command
}

// peer is one peer's state and balancer.
type peer struct {
	*replicated.Balancer

	group     *group.Group
	log       *log
	mu        sync.Mutex // guards state
	state     *fsm.State
	cut       bool         // partitioned; guarded by log.mu
	mute      atomic.Bool  // its requests hang
	losesNext atomic.Bool  // its next proposal fails, as in an election
	refused   atomic.Int64 // failed requests for endings
}

var errCut = errors.New("no leader in reach")

// peers runs n balancers until the test ends.
func peers(t *testing.T, n int, tune ...func(i int, c *replicated.Config)) []*peer {
	t.Helper()
	l := &log{}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	for i := range n {
		config := replicated.Config{Holder: fsm.Holder{Peer: string(rune('a' + i)), Epoch: 1}, LeaseTTL: 3 * time.Second, Probe: alwaysAlive}
		for _, f := range tune {
			f(i, &config)
		}
		config.Group = group.New(config.Holder.Peer, "")
		p := &peer{group: config.Group, log: l, state: fsm.NewState(), Balancer: replicated.New(config)}
		p.group.Connect(group.Backend{AskLeader: p.Ask, AskVoters: p.Majority})
		p.SetLeader(i == 0)
		l.peers = append(l.peers, p)
	}
	for _, p := range l.peers {
		running.Go(func() { p.Run(ctx, p) })
	}
	for _, p := range l.peers {
		p.awaitReady(t)
	}
	return l.peers
}

// awaitReady waits until the peer runs and its leader answers.
func (p *peer) awaitReady(t *testing.T) {
	t.Helper()
	waittest.Eventually(t, "the leader answers the peer", func() bool {
		_, err := p.Ask(t.Context(), []byte("\x02{}"))
		return err == nil && p.Balancer.Decisive() == nil
	})
}

func (p *peer) Propose(_ context.Context, commands ...fsm.Command) ([]fsm.Result, error) {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	isLost := p.losesNext.Swap(false)
	if p.cut || isLost {
		return nil, errCut
	}
	p.log.entries = append(p.log.entries, entry{time.Now(), commands})
	for _, other := range p.log.peers {
		if other != p && !other.cut {
			other.catchUp()
		}
	}
	return p.catchUp(), nil
}

func (l *log) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries)
}

// since returns the commands of the entries after the first n.
func (l *log) since(n int) (commands []fsm.Command) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.entries[n:] {
		commands = append(commands, e.commands...)
	}
	return commands
}

// hasPlace reports whether an entry after the first n places a stream.
func (l *log) hasPlace(n int, s lb.Stream) bool {
	return slices.ContainsFunc(l.since(n), func(c fsm.Command) bool { p, ok := c.(fsm.Place); return ok && p.Stream == s })
}

// catchUp applies the missing entries and returns the results of the last one.
func (p *peer) catchUp() (results []fsm.Result) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := p.state.Index(); i < uint64(len(p.log.entries)); i++ {
		results = p.state.Apply(i+1, p.log.entries[i].at, p.log.entries[i].commands...)
		p.Applied(p.state, time.Now(), results)
	}
	return results
}

func (p *peer) Ask(ctx context.Context, request []byte) ([]byte, error) {
	if p.isCut() {
		return nil, errCut
	}
	if p.mute.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if request[0] == 16 {
		p.log.usageReports.Add(1)
	}
	answer, err := p.log.peers[0].group.AnswerAsLeader(ctx, "", request)
	if request[0] == 6 && err != nil {
		p.refused.Add(1)
	}
	return answer, err
}

func (p *peer) Majority(ctx context.Context, request []byte) error {
	yes := 0
	for _, voter := range p.log.peers {
		if (voter == p || (!voter.isCut() && !p.isCut())) && voter.group.AnswerAsVoter(ctx, "", request) {
			yes++
		}
	}
	if yes <= len(p.log.peers)/2 {
		return errCut
	}
	return nil
}

func (p *peer) isCut() bool {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return p.cut
}

func (p *peer) Await(context.Context, uint64) error { return nil }

func (p *peer) View(look func(*fsm.State)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	look(p.state)
}

func (p *peer) Now() time.Time { return time.Now() }

func (p *peer) Decisive() error {
	if p.isCut() {
		return errCut
	}
	return nil
}

func (p *peer) disconnect() {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	p.cut = true
}

// reconnect ends the partition and replays the missed entries.
func (p *peer) reconnect() {
	p.reconnectLagging()
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	p.catchUp()
}

// reconnectBySnapshot ends the partition as if the log had been compacted.
func (p *peer) reconnectBySnapshot(t *testing.T) {
	t.Helper()
	p.reconnectLagging()
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	var image bytes.Buffer
	if _, err := p.log.peers[0].state.Snapshot().WriteTo(&image); err != nil {
		t.Fatal(err)
	}
	state, err := fsm.Restore(&image)
	if err != nil {
		t.Fatal(err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.state = state
	p.Restored(state)
}

// restore installs a backup on all peers.
func (l *log) restore(t *testing.T, backup []byte) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	mark := entry{at: time.Now()}
	l.entries = append(l.entries, mark)
	for _, p := range l.peers {
		state, err := fsm.Restore(bytes.NewReader(backup))
		if err != nil {
			t.Fatal(err)
		}
		p.mu.Lock()
		state.MergeLive(p.state)
		state.Apply(uint64(len(l.entries)), mark.at)
		p.state = state
		p.Restored(state)
		p.mu.Unlock()
	}
}

// reconnectLagging ends the partition. The peer catches up with the next entry.
func (p *peer) reconnectLagging() {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	p.cut = false
}

func alwaysAlive(context.Context, lb.Origin) error { return nil }

func fakeOrigin(id string) lb.Origin {
	return lb.Origin{
		ID: lb.OriginID(id), Incarnation: lb.Incarnation{Server: id, PID: "1"}, Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{id + ".invalid:1935"}},
	}
}
