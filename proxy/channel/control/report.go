package control

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/channel/assign"
)

const (
	reportInterval = 250 * time.Millisecond
	// spareInterval is multiplied by the number of peers, so that those without a channel to run send
	// 100 reports a second together.
	spareInterval = 10 * time.Millisecond
	// restartTime is how long the leader waits for the successor of a hot restart.
	restartTime = 10 * time.Second
)

// leaderQuestion and leaderAnswer are part of the cluster protocol, so they may only gain fields.
type leaderQuestion struct {
	Report *assign.Report `json:"channels"`
}

type leaderAnswer struct {
	Heard   bool                `json:"heard"`             // false: repeat the report with its offers
	Problem string              `json:"problem,omitempty"` // why the leader cannot assign channels
	Loops   map[string][]string `json:"loops,omitempty"`   // see assign.Planner.Loops
}

// reporter tells the leader that this peer lives, and which channels it can run.
type reporter struct {
	config    *Config
	catalog   *catalog
	isLeaving func() bool
	wake      chan struct{}
	last      atomic.Pointer[contact]

	mu         sync.Mutex // held during a report; guards the fields below
	restarting bool
	offered    *snapshot
	offers     map[string]assign.Offer
	digest     string
}

// contact is the result of the reports so far. It is immutable.
type contact struct {
	leaderAnswer

	err      error     // of the last report
	until    time.Time // the leader leaves this peer's channels alone until about then
	caughtUp bool      // since this process started, the tables have once been current
}

func newReporter(config *Config, c *catalog, isLeaving func() bool) *reporter {
	r := &reporter{config: config, catalog: c, isLeaving: isLeaving, wake: make(chan struct{}, 1)}
	r.last.Store(&contact{})
	return r
}

// run reports until ctx ends. A cluster without channels sends nothing.
func (r *reporter) run(ctx context.Context) {
	for {
		s := r.catalog.now()
		began := time.Now()
		interval := r.intervalFor(s)
		if !s.isEmpty() {
			r.report(ctx, s, interval)
		}
		if !s.await(ctx, interval-time.Since(began), r.wake) {
			return
		}
		if interval > reportInterval { // in a large cluster, a change must not make all peers report at once
			r.awaitTurn(ctx, s, began.Add(interval))
		}
	}
}

// awaitTurn waits until a time, or until this peer gets a channel or leaves.
func (r *reporter) awaitTurn(ctx context.Context, last *snapshot, due time.Time) {
	for s := r.catalog.now(); time.Now().Before(due); s = r.catalog.now() {
		isUrgent := r.hasAssignment(s) || r.isLeaving() || len(s.definitions) != len(last.definitions)
		if isUrgent || !s.await(ctx, time.Until(due), r.wake) {
			return
		}
	}
}

func (r *reporter) intervalFor(s *snapshot) time.Duration {
	if s.isEmpty() || r.hasAssignment(s) {
		return reportInterval
	}
	return max(reportInterval, time.Duration(r.config.Group.Size())*spareInterval)
}

func (r *reporter) hasAssignment(s *snapshot) bool {
	for _, a := range s.assignments {
		if a.Peer == r.config.ID {
			return true
		}
	}
	return false
}

// announceRestart asks the leader for patience, in this and all further reports.
func (r *reporter) announceRestart(ctx context.Context) {
	r.mu.Lock()
	r.restarting = true
	r.mu.Unlock()
	s := r.catalog.now()
	if r.hasAssignment(s) {
		r.report(ctx, s, restartTime)
	}
}

func (r *reporter) report(ctx context.Context, s *snapshot, next time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, r.config.Timing.Silence*2/3) // leaves time for another try
	defer cancel()
	if r.restarting {
		next = restartTime
	}
	if r.offered != s {
		r.offered = s
		r.offers, r.digest = offersOf(s)
	}
	report := assign.Report{Peer: r.config.ID, Name: r.config.Name, Next: next, Leaving: r.isLeaving(), Reserve: r.config.Reserve, Digest: r.digest}
	result := *r.last.Load()
	sent := time.Now()
	result.leaderAnswer, result.err = r.send(ctx, report)
	if result.err == nil && !result.Heard {
		report.Offers = r.offers
		result.leaderAnswer, result.err = r.send(ctx, report)
	}
	if result.Heard {
		result.until = sent.Add(next + r.config.Timing.Silence)
	}
	isFirst := result.Heard && !result.caughtUp && r.config.Group.Barrier(ctx) == nil
	if isFirst {
		r.catalog.refresh()
		result.caughtUp = true
	}
	r.last.Store(&result)
}

func (r *reporter) send(ctx context.Context, report assign.Report) (a leaderAnswer, err error) {
	message, err := r.config.Group.AskLeader(ctx, encode(leaderQuestion{&report}))
	if err != nil {
		return a, err
	}
	err = json.Unmarshal(message, &a)
	return a, err
}

func offersOf(s *snapshot) (offers map[string]assign.Offer, digest string) {
	offers = make(map[string]assign.Offer, len(s.definitions))
	for name, d := range s.definitions {
		offer := assign.Offer{OnDemand: d.OnDemand, HasOutputs: len(d.Outputs) > 0}
		for _, input := range d.Inputs {
			if !input.Stream.IsZero() {
				offer.Reads = append(offer.Reads, input.Stream.String())
			}
		}
		offers[name.String()] = offer
	}
	sum := sha256.Sum256(encode(offers)) // JSON sorts the keys
	return offers, hex.EncodeToString(sum[:12])
}

// isInContact reports whether the leader has heard of this peer lately. Otherwise another peer may
// have got its channels.
func (r *reporter) isInContact() bool {
	return r.config.Group == nil || time.Now().Before(r.last.Load().until)
}

// mayStart reports whether the assignments are not merely those on the disk.
func (r *reporter) mayStart() bool {
	return !r.isLeaving() && (r.config.Group == nil || r.last.Load().caughtUp)
}

// whyUnassigned explains to an operator why no peer runs a channel.
func (r *reporter) whyUnassigned(name lb.Stream) string {
	last := r.last.Load()
	loop := last.Loops[name.String()]
	switch {
	case last.err != nil:
		return fmt.Sprintf("the leader cannot be reached, or runs a release without channels: %v", last.err)
	case loop != nil:
		return "the files of several peers make a loop of channels: " + strings.Join(shortNames(loop), " reads ")
	default:
		return cmp.Or(last.Problem, "the leader is choosing a peer")
	}
}

func shortNames(streams []string) (names []string) {
	for _, text := range streams {
		stream, _ := lb.ParseStream(text) // a peer has written it
		names = append(names, stream.Short())
	}
	return names
}
