// Package founding lets peers without a log bootstrap exactly one cluster, despite crashes and
// partitions. See docs/internals/adr/0010-founding-by-promise.md.
package founding

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/cluster/internal/async"
	"srsx/cluster/internal/durable"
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
	cfg    Config
	inbox  chan delivery
	sends  errgroup.Group
	status atomic.Pointer[Status]
}

type delivery struct {
	from    string
	message Message
}

// NewParticipant returns a participant that is ready for Serve.
func NewParticipant(cfg Config) *Participant {
	p := &Participant{cfg: cfg, inbox: make(chan delivery, maxInbox)}
	p.sends.SetLimit(maxSending)
	p.status.Store(&Status{})
	return p
}

// Deliver queues a message from another peer. It does not block.
func (p *Participant) Deliver(from string, message []byte) {
	m, err := decodeMessage(message)
	if err != nil {
		p.cfg.Log.Debug("unreadable message of a peer", "peer", from, "err", err)
		return
	}
	async.TrySend(p.inbox, delivery{from, m})
}

// Status returns the machine's latest status, or the zero value before Serve.
func (p *Participant) Status() Status { return *p.status.Load() }

// Serve runs until ctx ends. Members run it too, to answer Check. After an error the process must
// restart.
func (p *Participant) Serve(ctx context.Context) error {
	saved, err := readState(p.cfg.File)
	if err != nil {
		return err
	}
	m := NewMachine(p.cfg.Self, saved)
	defer p.sends.Wait() //nolint:errcheck // send logs its errors
	ticks := time.NewTicker(tick)
	defer ticks.Stop()
	for {
		out := m.Observe(time.Now(), p.cfg.View())
		if err := p.execute(ctx, out); err != nil {
			return err
		}
		p.status.Store(new(m.Status()))
		select {
		case d := <-p.inbox:
			if err := p.execute(ctx, m.Receive(time.Now(), d.from, d.message)); err != nil {
				return err
			}
		case <-ticks.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// execute performs the effects. For safety, state is on disk before any message is sent.
func (p *Participant) execute(ctx context.Context, out Effects) error {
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
		p.sends.TryGo(func() error { return p.send(ctx, e) }) // a slow peer must not block the machine
	}
	return nil
}

func (p *Participant) send(ctx context.Context, e Envelope) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	err := p.cfg.Send(ctx, e.To, e.encode())
	if err != nil {
		p.cfg.Log.DebugContext(ctx, "founding message was lost", "peer", e.To, "err", err)
	}
	return err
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
	err = json.Unmarshal(data, &s)
	if err == nil && s.Promise != nil {
		err = s.Promise.check()
	}
	if err != nil {
		return State{}, fmt.Errorf("promise in %s: %w; restore the file, or remove the data directory to join as a new peer", file, err)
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
