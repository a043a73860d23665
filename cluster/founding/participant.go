// Package founding lets peers without a log bootstrap exactly one cluster, despite crashes and
// partitions. See docs/adr/0010-founding-by-promise.md.
package founding

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"time"

	"srsx/cluster/durable"
)

const (
	tick        = 500 * time.Millisecond
	sendTimeout = 5 * time.Second // per message
	maxInbox    = 256             // more are dropped; the protocol tolerates loss
	maxSending  = 16              // concurrent sends; more are dropped
)

// Config configures a [Participant].
type Config struct {
	Self Peer   // ID, Name, Expect and NonVoter
	File string // stores the State

	// View returns what gossip shows now.
	View func() View
	// Send passes a message to another peer's Deliver. It may lose, delay or duplicate it.
	Send func(ctx context.Context, to string, message []byte) error
	// Found bootstraps the cluster's log. After it succeeds, View must report Member, even after a
	// crash. If it is interrupted, it may be called again with the same proposal.
	Found func(ctx context.Context, p Proposal) error

	Log *slog.Logger
}

// Participant runs a [Machine] with a clock, disk and network. It is safe for concurrent use.
type Participant struct {
	cfg   Config
	inbox chan delivery

	mu    sync.Mutex
	stand stand // guarded by mu
}

// stand is how far the machine is, for others to read.
type stand struct {
	waiting       string
	misconfigured bool
	proposed      string // UUID
}

type delivery struct {
	from    string
	message Message
}

// NewParticipant returns a participant that is ready for Serve.
func NewParticipant(cfg Config) *Participant {
	return &Participant{cfg: cfg, inbox: make(chan delivery, maxInbox)}
}

// Deliver queues a message from another peer. It does not block.
func (p *Participant) Deliver(from string, message []byte) {
	m, err := decodeMessage(message)
	if err != nil {
		p.cfg.Log.Debug("unreadable message of a peer", "peer", from, "err", err)
		return
	}
	select {
	case p.inbox <- delivery{from, m}:
	default:
	}
}

// Why returns the latest result of [Machine.Waiting].
func (p *Participant) Why() (reason string, misconfigured bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stand.waiting, p.stand.misconfigured
}

// Proposed returns the latest result of [Machine.Proposed].
func (p *Participant) Proposed() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.stand.proposed
}

// Serve runs until ctx ends. Members run it too, to answer Check. After an error the process must
// restart.
func (p *Participant) Serve(ctx context.Context) error {
	saved, err := readState(p.cfg.File)
	if err != nil {
		return err
	}
	m := NewMachine(p.cfg.Self, saved)
	sending := &outbox{cfg: p.cfg, slots: make(chan struct{}, maxSending)}
	defer sending.tasks.Wait()
	ticks := time.NewTicker(tick)
	defer ticks.Stop()
	for {
		out := m.Observe(time.Now(), p.cfg.View())
		if err := p.execute(ctx, out, sending); err != nil {
			return err
		}
		p.note(m)
		select {
		case d := <-p.inbox:
			if err := p.execute(ctx, m.Receive(time.Now(), d.from, d.message), sending); err != nil {
				return err
			}
		case <-ticks.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// execute performs the effects. For safety, state is on disk before any message is sent.
func (p *Participant) execute(ctx context.Context, out Effects, sending *outbox) error {
	if out.Save != nil {
		if err := writeState(p.cfg.File, *out.Save); err != nil {
			return err
		}
	}
	if out.Found != nil {
		p.cfg.Log.InfoContext(ctx, "founding the cluster", "cluster", out.Found.Cluster(), "peers", len(out.Found.Peers))
		if err := p.cfg.Found(ctx, *out.Found); err != nil {
			return fmt.Errorf("found cluster: %w", err)
		}
	}
	for _, e := range out.Send {
		sending.send(ctx, e)
	}
	return nil
}

// note keeps how far the machine is.
func (p *Participant) note(m *Machine) {
	var now stand
	now.waiting, now.misconfigured = m.Waiting()
	now.proposed = m.Proposed()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stand = now
}

// outbox sends without keeping the machine waiting for a peer that is slow.
type outbox struct {
	cfg   Config
	slots chan struct{}
	tasks sync.WaitGroup
}

func (o *outbox) send(ctx context.Context, e Envelope) {
	select {
	case o.slots <- struct{}{}:
	default:
		return
	}
	o.tasks.Go(func() {
		defer func() { <-o.slots }()
		sending, cancel := context.WithTimeout(ctx, sendTimeout)
		defer cancel()
		if err := o.cfg.Send(sending, e.To, e.encode()); err != nil {
			o.cfg.Log.DebugContext(ctx, "message about founding was lost", "peer", e.To, "err", err)
		}
	})
}

// readState returns the zero State if file is missing. A damaged file is an error, because the peer
// could otherwise break its promise.
func readState(file string) (State, error) {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return State{}, nil
	}
	if err != nil {
		return State{}, fmt.Errorf("read promise: %w", err)
	}
	var s State
	if err := json.Unmarshal(data, &s); err != nil {
		return State{}, fmt.Errorf("promise in %s: %w; restore the file, or remove the data directory to join as a new peer", file, err)
	}
	if s.Promise != nil {
		if err := s.Promise.check(); err != nil {
			return State{}, fmt.Errorf("promise in %s: %w; restore the file, or remove the data directory to join as a new peer", file, err)
		}
	}
	return s, nil
}

func writeState(file string, s State) error {
	data, err := json.Marshal(s)
	if err == nil {
		err = durable.WriteFile(file, append(data, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save promise: %w", err)
	}
	return nil
}
