package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy/channel/assign"
)

const callReport = group.Call[assign.Report, leaderAnswer](group.ChannelReport)

type leaderAnswer struct {
	Heard bool                `json:"heard"`           // false: repeat the report with its offers
	Loops map[string][]string `json:"loops,omitempty"` // see assign.Planner.Loops
}

// reporter tells the leader that this peer lives, and which channels it can run.
type reporter struct {
	config       *Config
	catalog      *catalog
	isLeaving    atomic.Bool
	wake         chan struct{}
	last         atomic.Pointer[contact]
	sender       group.Reporter[assign.Report, leaderAnswer]
	isRestarting atomic.Bool
	started      time.Time                // this process
	inherits     bool                     // see assign.Report
	running      atomic.Pointer[[]string] // see assign.Report

	// Only the job uses these.
	due     time.Time
	defined int // the number of definitions at the last report

	// Only makeReport uses these.
	offered *snapshot
	offers  map[string]assign.Offer
	digest  string
}

// contact is the result of the reports so far. It is immutable.
type contact struct {
	leaderAnswer

	err      error     // of the last report
	until    time.Time // the leader leaves this peer's channels alone until about then
	caughtUp bool      // since this process started, the tables have once been current
}

func newReporter(config *Config, c *catalog) *reporter {
	r := &reporter{config: config, catalog: c, wake: c.watch(), started: time.Now()}
	r.last.Store(&contact{})
	r.running.Store(new([]string))
	r.sender = group.Reporter[assign.Report, leaderAnswer]{
		Group: config.Group, Call: callReport,
		Timeout: config.Timing.Silence * 2 / 3, // leaves time for another try
		Make:    r.makeReport, NeedsWhole: func(a leaderAnswer) bool { return !a.Heard }, Done: r.noteContact,
	}

	return r
}

// job sends nothing in a cluster without channels.
func (r *reporter) job() jobs.Job {
	next := func() time.Duration { return r.catalog.every(time.Until(r.due))() }

	return jobs.Job{Name: "channels.report", AtStart: true, Next: next, Wake: r.wake, Do: r.reportIfDue}
}

// reportIfDue keeps a change from making all peers of a large cluster report at once.
func (r *reporter) reportIfDue(ctx context.Context) error {
	s := r.catalog.now()
	interval := r.intervalFor(s)

	isUrgent := interval == reportInterval || r.isLeaving.Load() || len(s.definitions) != r.defined
	if !isUrgent && time.Now().Before(r.due) {
		return nil
	}

	r.due = time.Now().Add(interval)
	r.defined = len(s.definitions)

	return r.sender.Send(ctx)
}

func (r *reporter) intervalFor(s *snapshot) time.Duration {
	if s.isEmpty() || r.hasAssignment(s) {
		return reportInterval
	}
	return max(reportInterval, time.Duration(r.config.Group.Size())*spareInterval)
}

func (r *reporter) hasAssignment(s *snapshot) bool {
	for _, a := range s.assignments {
		if a.Peer == r.config.Group.Self().ID {
			return true
		}
	}
	return false
}

// announceRestart asks the leader for patience, in this and all further reports.
func (r *reporter) announceRestart(ctx context.Context) {
	r.isRestarting.Store(true)
	if r.hasAssignment(r.catalog.now()) {
		_ = r.sender.Send(ctx) // otherwise the channels may move
	}
}

func (r *reporter) makeReport(whole bool) (assign.Report, bool) { //nolint:revive // the form of Reporter.Make
	s := r.catalog.now()
	if r.offered != s {
		r.offered = s
		r.offers, r.digest = offersOf(s)
	}

	self := r.config.Group.Self()
	report := assign.Report{
		Peer: self.ID, Name: self.Name, Next: r.intervalFor(s), Leaving: r.isLeaving.Load(), Reserve: r.config.Reserve, Digest: r.digest,
		Running: *r.running.Load(), Process: r.started.UnixNano(), Inherits: r.inherits,
	}
	if r.isRestarting.Load() {
		report.Next = handOverTimeout
	}
	if whole {
		report.Offers = r.offers
	}

	return report, !s.isEmpty()
}

func (r *reporter) noteContact(ctx context.Context, o group.Outcome[assign.Report, leaderAnswer]) {
	result := *r.last.Load()
	result.leaderAnswer = o.Answer
	result.err = o.Err
	if result.Heard {
		result.until = o.Sent.Add(o.Report.Next + r.config.Timing.Silence)
	}

	isFirst := result.Heard && !result.caughtUp && r.config.Group.Barrier(ctx) == nil
	if isFirst {
		r.catalog.refresh()
		result.caughtUp = true
	}

	r.last.Store(&result)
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
	return r.config.Group.IsSingle() || time.Now().Before(r.last.Load().until)
}

// mayStart reports whether the assignments are not merely those on the disk.
func (r *reporter) mayStart() bool {
	return !r.isLeaving.Load() && (r.config.Group.IsSingle() || r.last.Load().caughtUp)
}

// whyUnassigned explains to an operator why no peer runs a channel.
func (r *reporter) whyUnassigned(name lb.Stream) string {
	last := r.last.Load()
	loop := last.Loops[name.String()]
	switch {
	case last.err != nil:
		return fmt.Sprintf("the leader cannot be reached: %v", last.err)
	case loop != nil:
		return "the files of several peers make a loop of channels: " + strings.Join(shortNames(loop), " reads ")
	default:
		return "the leader is choosing a peer"
	}
}

func shortNames(streams []string) (names []string) {
	for _, text := range streams {
		stream, _ := lb.ParseStream(text) // a peer has written it
		names = append(names, stream.Short())
	}
	return names
}
