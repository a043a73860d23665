package replicated

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/replica"
)

// upkeep brings what the cluster thinks that this peer holds up to what its
// sessions hold: without haste, in batches, and again until it succeeds.
type upkeep struct {
	mu          sync.Mutex // guards what follows
	streams     map[lb.Stream]struct{}
	unpublished map[lb.Stream]uint64                   // generation
	acquiring   map[lb.Stream]int                      // the cluster may know of a hold before its session does
	asserted    map[lb.OriginID]map[lb.Stream]struct{} // placed again there by this peer, in vain so far
	everything  bool

	work   chan struct{} // has a value when there is something to do
	urgent chan struct{} // has a value when news should not wait
}

const (
	upkeepBatch = 256
	upkeepPause = 200 * time.Millisecond // after a failure
	// endingsPatience is how long a leader may fail to say what ended, before this peer
	// claims what its sessions hold all the same.
	endingsPatience = 10 * time.Second
)

func (u *upkeep) init() {
	u.streams = make(map[lb.Stream]struct{})
	u.unpublished = make(map[lb.Stream]uint64)
	u.acquiring = make(map[lb.Stream]int)
	u.asserted = make(map[lb.OriginID]map[lb.Stream]struct{})
	u.work = make(chan struct{}, 1)
	u.urgent = make(chan struct{}, 1)
}

// check has a stream compared.
func (u *upkeep) check(s lb.Stream) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.streams[s] = struct{}{}
	u.wake()
}

// assert remembers that a stream is being placed again where its sessions are. The
// origin may not take it yet: it is compared again when one comes up, or this one has
// room.
func (u *upkeep) assert(s lb.Stream, on lb.OriginID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.asserted[on] == nil {
		u.asserted[on] = make(map[lb.Stream]struct{})
	}
	u.asserted[on][s] = struct{}{}
}

// settled takes assert back: the stream is placed, or has no session any more.
func (u *upkeep) settled(s lb.Stream) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, streams := range u.asserted {
		delete(streams, s)
	}
}

// retry has the streams compared that were asserted in vain.
func (u *upkeep) retry() {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, streams := range u.asserted {
		maps.Copy(u.streams, streams)
		u.wake()
	}
	clear(u.asserted)
}

// retryOne has one of them compared, since an origin has one stream less.
func (u *upkeep) retryOne(on lb.OriginID) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for s := range u.asserted[on] {
		delete(u.asserted[on], s)
		u.streams[s] = struct{}{}
		u.wake()
		return
	}
}

// begin tells that a hold of a stream is being asked for: until end nothing is
// released for want of a session.
func (u *upkeep) begin(s lb.Stream) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.acquiring[s]++
}

// end takes begin back. In vain: the cluster may now think that the stream is
// held here.
func (u *upkeep) end(s lb.Stream, inVain bool) { //nolint:revive // inVain is a fact of the stream
	u.mu.Lock()
	defer u.mu.Unlock()
	if more := u.acquiring[s] - 1; more > 0 {
		u.acquiring[s] = more
	} else {
		delete(u.acquiring, s)
	}
	if inVain {
		u.streams[s] = struct{}{}
		u.wake()
	}
}

func (u *upkeep) isAcquiring(s lb.Stream) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.acquiring[s] > 0
}

// checkAll has everything compared that sessions are on or that the cluster
// thinks is held here.
func (u *upkeep) checkAll() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.everything = true
	u.wake()
}

// unpublish has the cluster told that the publisher of a placement has gone.
func (u *upkeep) unpublish(s lb.Stream, generation uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.unpublished[s] = generation
}

// tell has the news told now.
func (u *upkeep) tell() {
	select {
	case u.urgent <- struct{}{}:
	default:
	}
}

func (u *upkeep) wake() {
	select {
	case u.work <- struct{}{}:
	default:
	}
}

// take returns what has to be compared, in order, and forgets it.
func (u *upkeep) take() (streams []lb.Stream, unpublished map[lb.Stream]uint64, everything bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	streams, unpublished, everything = slices.SortedFunc(maps.Keys(u.streams), lb.Stream.Compare), u.unpublished, u.everything
	u.streams, u.unpublished, u.everything = make(map[lb.Stream]struct{}), make(map[lb.Stream]uint64), false
	return streams, unpublished, everything
}

// putBack has it compared again. What was said of a stream meanwhile is newer.
func (u *upkeep) putBack(streams []lb.Stream, unpublished map[lb.Stream]uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, s := range streams {
		u.streams[s] = struct{}{}
	}
	for s, generation := range unpublished {
		if _, newer := u.unpublished[s]; !newer {
			u.unpublished[s] = generation
		}
	}
	u.wake()
}

// keepUp works until ctx ends.
func (b *Balancer) keepUp(ctx context.Context, node Node) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.upkeep.work:
		}
		streams, unpublished, everything := b.upkeep.take()
		if everything {
			b.learnEndings(ctx, node) // first: what was forgotten is not to be claimed
			streams = b.replica.InUse()
			node.View(func(s *fsm.State) { streams = append(streams, s.HeldBy(b.config.Holder)...) })
		}
		if b.compare(ctx, node, streams, unpublished) == nil {
			continue
		}
		b.upkeep.putBack(streams, unpublished)
		select {
		case <-ctx.Done():
			return
		case <-time.After(upkeepPause):
		}
	}
}

// learnEndings asks the leader what operators ended while this peer was away, until there
// is a leader that says so: one that was just elected has to begin first. Those of older
// versions do not say.
func (b *Balancer) learnEndings(ctx context.Context, node Node) {
	for began := time.Now(); ctx.Err() == nil; {
		var endings []lb.Event
		limited, cancel := context.WithTimeout(ctx, questionTimeout)
		err := ask(limited, node, questionEndings, nil, &endings)
		cancel()
		if err == nil {
			b.replica.Learn(endings)
			return
		}
		unknown := strings.Contains(err.Error(), errQuestion.Error()) // the text is all that comes back
		switch {
		case node.Decisive() != nil:
			began = time.Now()
		case unknown || time.Since(began) > endingsPatience:
			return
		}
		select {
		case <-ctx.Done():
		case <-time.After(upkeepPause):
		}
	}
}

// compare proposes what is missing. Commands are safe to repeat.
func (b *Balancer) compare(ctx context.Context, node Node, streams []lb.Stream, unpublished map[lb.Stream]uint64) error {
	var commands []fsm.Command
	for _, s := range streams {
		commands = append(commands, b.missing(s, unpublished)...)
	}
	for batch := range slices.Chunk(commands, upkeepBatch) {
		limited, cancel := context.WithTimeout(ctx, questionTimeout)
		results, err := node.Propose(limited, batch...)
		cancel()
		if err != nil {
			return err
		}
		b.adopt(batch, results)
	}
	return nil
}

// missing returns the commands by which the cluster learns how it is with one
// stream.
func (b *Balancer) missing(s lb.Stream, unpublished map[lb.Stream]uint64) []fsm.Command {
	p, _, placed := b.Lookup(s)
	if placed {
		b.replica.Adopt(&p)
	}
	on, held, publishing := b.replica.Holding(s, replica.Hold{Origin: p.Origin, Generation: p.Generation})
	if !held {
		b.upkeep.settled(s)
	}
	self := b.config.Holder
	agreed := placed && slices.Contains(p.Holders, self)
	var commands []fsm.Command
	if generation, ok := unpublished[s]; ok && placed && p.Publishing && p.Generation == generation && !publishing {
		commands = append(commands, fsm.Unpublish{Stream: s, Generation: generation})
	}
	switch {
	case held && placed && p.Generation < on.Generation && (len(p.Holders) == 0 || publishing && !p.Publishing):
		// A backup was restored, which has the stream where it was before: whoever
		// plays it from now on is to find it, and who went there meanwhile, too. It is held
		// once it has moved, since its origin may not take it now: that may be draining.
		b.upkeep.assert(s, on.Origin)
		o, _ := b.replica.Origin(on.Origin)
		commands = append(commands, fsm.Move{Stream: s, To: o.ID, Incarnation: o.Incarnation})
	case held && placed && p.Generation != on.Generation:
		// Placed elsewhere without us: our sessions go on where they are.
		if agreed && !b.upkeep.isAcquiring(s) {
			commands = append(commands, fsm.Release{Stream: s, Generation: p.Generation, Holder: self})
		}
	case held && !placed:
		// It expired while we were cut off, or its origin was restarted and our
		// sessions found it before its heartbeat did: it is asserted again.
		b.upkeep.assert(s, on.Origin) // before the look at the origin, or its coming up may be missed
		o, _ := b.replica.Origin(on.Origin)
		commands = append(commands, fsm.Place{
			Stream: s, Origin: o.ID, Incarnation: o.Incarnation, Holder: self, Publish: publishing,
		})
	case held && (!agreed || publishing && !p.Publishing):
		// Without an origin, so that it places nothing that has just gone.
		commands = append(commands, fsm.Place{Stream: s, Holder: self, Publish: publishing})
	case !held && agreed && !b.upkeep.isAcquiring(s):
		commands = append(commands, fsm.Release{Stream: s, Generation: p.Generation, Holder: self})
	}
	return commands
}

// adopt follows placements that were asserted again under a new generation.
func (b *Balancer) adopt(commands []fsm.Command, results []fsm.Result) {
	for i, result := range results {
		if place, ok := commands[i].(fsm.Place); ok && result.Err == nil {
			b.upkeep.settled(place.Stream)
			if result.Created {
				b.replica.Adopt(&result.Placement)
			}
		}
	}
}
