package health

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/proxy"
)

// maxRefusers is how many origins a refused encoder is offered to. After that, its key is the likely cause.
const maxRefusers = 3

// Fleet has the balancer, which a hot restart replaces.
type Fleet interface {
	Balancer() lb.Balancer
}

// Monitor feeds the records of this peer's origins, and carries out their actions. Set its exported fields before
// use. It is safe for concurrent use.
type Monitor struct {
	Records

	Checker Checker
	Fleet   Fleet
	Group   *group.Group
	Log     *slog.Logger
	Timeout time.Duration // see [DefaultTimeout]

	sweeps singleflight.Group
	told   atomic.Int32 // news since the last review

	pingMu  sync.Mutex
	pingers map[Key]*pinger // guarded by pingMu
}

// Avoid returns the origins that a new stream cannot use, and all that it should not use. The latter leave at
// least one origin (law 1).
func (m *Monitor) Avoid(stream lb.Stream, protocol lb.Protocol) (unreached, all []lb.OriginID) {
	port := KeyOf(&lb.Origin{}, protocol).Port

	var refusers []lb.OriginID
	for _, v := range m.Verdicts(stream) {
		switch {
		case v.Trouble == Unreachable && v.Port == port:
			unreached = append(unreached, v.Origin)
		case v.Trouble == RefusedStream:
			refusers = append(refusers, v.Origin)
		case v.Port != lb.SRT || port == lb.SRT: // any viewer may need a TCP port
			all = append(all, v.Origin)
		}
	}

	if len(refusers) >= maxRefusers {
		refusers = nil
	}

	refusers = append(refusers, m.unproven(stream)...)

	for _, wider := range [][]lb.OriginID{slices.Concat(unreached, all, refusers), slices.Concat(unreached, all)} {
		isLeft := func(o lb.OriginStatus) bool { return o.TakesStreams() && !slices.Contains(wider, o.ID) }
		if len(wider) > len(unreached) && slices.ContainsFunc(m.Fleet.Balancer().Origins(), isLeft) {
			return unreached, wider
		}
	}

	return unreached, unreached
}

// unproven returns the origins that have accepted no encoder since they were [Refusing]. Only a new stream tries
// them again: one that fails over would lose its clients there.
func (m *Monitor) unproven(stream lb.Stream) (ids []lb.OriginID) {
	for key, r := range m.each {
		if r.overruled >= maxOverruled {
			ids = append(ids, key.Origin)
		}
	}

	return slices.DeleteFunc(ids, func(lb.OriginID) bool {
		_, _, isPlaced := m.Fleet.Balancer().Lookup(stream)
		return !isPlaced
	})
}

// Ejected lists the origins that this peer avoids for at least one protocol.
func (m *Monitor) Ejected() []lb.OriginID {
	_, ids := m.Avoid(lb.Stream{}, lb.SRT)
	for _, v := range m.Verdicts(lb.Stream{}) {
		if v.Trouble == Unreachable {
			ids = append(ids, v.Origin)
		}
	}

	slices.Sort(ids)

	return slices.Compact(ids)
}

// Note gives an event to the record of an origin's port, and carries out the actions. Probes end with ctx.
func (m *Monitor) Note(ctx context.Context, o *lb.Origin, protocol lb.Protocol, e Event) {
	key := KeyOf(o, protocol)
	if lb.IsOwnFault(e.Err) {
		return
	}

	if e.Kind == Accepted && e.Encoder.Credentials != "" && m.Trouble(key, e.Encoder.Stream) != RefusedStream {
		m.noteAll(ctx, Event{Kind: AcceptedElsewhere, Encoder: e.Encoder}, func(other Key) bool { return other.Origin != o.ID })
	}

	for _, a := range m.Handle(key, e) {
		m.act(ctx, *o, key, a)
	}
}

// noteAll is Note for some of the existing records.
func (m *Monitor) noteAll(ctx context.Context, e Event, isMeant func(Key) bool) {
	for _, key := range m.keys() {
		if o, _ := m.Fleet.Balancer().Origin(key.Origin); isMeant(key) && KeyOf(&o.Origin, key.Port) == key {
			m.Note(ctx, &o.Origin, key.Port, e)
		}
	}
}

// Forget ends the troubles of an origin that is up again.
func (m *Monitor) Forget(ctx context.Context, id lb.OriginID) {
	m.noteAll(ctx, Event{Kind: Returned}, func(key Key) bool { return key.Origin == id })
}

// Review is due every second. It drops the records of ports that are gone.
func (m *Monitor) Review(ctx context.Context, traffic map[Key]Traffic) {
	m.told.Store(0)

	for _, key := range slices.AppendSeq(m.keys(), maps.Keys(traffic)) {
		o, _ := m.Fleet.Balancer().Origin(key.Origin)

		switch {
		case KeyOf(&o.Origin, key.Port) != key:
			m.Handle(key, Event{Kind: Returned})
			m.read(key, func(r *Record) {
				if time.Since(r.failedAt) >= FailureMemory {
					delete(m.byKey, key)
				}
			})
		case o.State == lb.Down:
			m.Handle(key, Event{Kind: StillDown})
		default:
			m.Note(ctx, &o.Origin, key.Port, Event{Kind: Review, Traffic: traffic[key]})
		}
	}
}

func (m *Monitor) act(ctx context.Context, o lb.Origin, key Key, a Action) {
	log := m.Log.With("origin_name", o.Name(), "origin", o.ID, "protocol", key.Port)

	switch a.Kind {
	case Dial:
		go func() { m.Note(ctx, &o, key.Port, Event{Kind: Dialed, Err: m.dial(ctx, key, m.Timeout/2)}) }()
	case Ask:
		go m.ask(ctx, &o, key.Port)
	case Report:
		m.Fleet.Balancer().Suspect(o.ID, a.Err)
	case Eject:
		reason := m.Trouble(key, lb.Stream{}).Describe(key.Port)
		if a.Err != nil {
			reason = proxy.ReasonText(a.Err)
		}
		log.WarnContext(ctx, "origin ejected", "reason", reason)
	default:
		log.InfoContext(ctx, "origin readmitted")
	}
}

func (m *Monitor) dial(ctx context.Context, key Key, timeout time.Duration) error {
	return jobs.Attempt(ctx, timeout, func(ctx context.Context) error {
		if key.Port == lb.SRT {
			return m.Checker.checkSRT(ctx, key.endpoint)
		}

		return m.Checker.CheckPort(ctx, key.endpoint)
	})
}

// ask finds out whether a port is silent. That counts only while the origin answers pings, because origins that
// hang as a whole may do so together, and must get one verdict (law 2).
func (m *Monitor) ask(ctx context.Context, o *lb.Origin, port lb.Protocol) {
	done := m.awaitTurn(ctx, o)
	defer done()

	if isFailing, _ := m.Status(o); isFailing || ctx.Err() != nil {
		return
	}

	silence := lb.SilentPortError{Port: port}

	// The balancer's probe takes as long as this one, so they overlap.
	early := time.AfterFunc(m.Timeout/8, func() {
		if isFailing, _ := m.Status(o); !isFailing && m.Wait(o) == 0 {
			m.Fleet.Balancer().Suspect(o.ID, silence)
		}
	})
	defer early.Stop()

	err := m.checkOnly(ctx, o, port)
	if err == nil {
		m.Note(ctx, o, port, Event{Kind: Asked})
	}
	if err == nil && port == lb.HTTP && MainPort(o).Port == lb.RTMP { // its handshake also shows whether large packets pass
		m.Note(ctx, o, lb.RTMP, Event{Kind: Review, Traffic: Traffic{Stalls: true}})
	}
	if errors.Is(err, lb.ErrSilentPort) && ctx.Err() == nil && m.Wait(o) < m.Timeout/2 {
		m.Note(ctx, o, port, Event{Kind: Asked, Err: silence})
	}
}

func (m *Monitor) checkOnly(ctx context.Context, o *lb.Origin, port lb.Protocol) error {
	return jobs.Attempt(ctx, m.Timeout, func(ctx context.Context) error { return m.Checker.Check(ctx, lb.OnlyPort(*o, port)) })
}

// Sweep dials all origins at once, and ejects those that fail. Callers share a sweep, and the channel gets a value
// at its end. Hosts vanish together and refuse nothing, so new streams would otherwise wait at each in turn.
func (m *Monitor) Sweep(ctx context.Context, timeout time.Duration) <-chan singleflight.Result {
	return m.sweeps.DoChan("", func() (any, error) {
		m.sweep(context.WithoutCancel(ctx), timeout)
		return nil, nil
	})
}

func (m *Monitor) sweep(ctx context.Context, timeout time.Duration) {
	origins := slices.DeleteFunc(m.Fleet.Balancer().Origins(), func(o lb.OriginStatus) bool {
		key := KeyOf(&o.Origin, lb.RTMP)
		isCandidate := o.State == lb.Up && key.endpoint != "" && m.Trouble(key, lb.Stream{}) < Silent

		return !isCandidate || len(m.Handle(key, Event{Kind: Doubted})) == 0
	})

	failures := make([]error, len(origins))
	var dials sync.WaitGroup
	for i, o := range origins {
		dials.Go(func() { failures[i] = m.dial(ctx, KeyOf(&o.Origin, lb.RTMP), timeout) })
	}
	dials.Wait()

	for i, err := range failures {
		if err != nil && slices.Contains(failures, nil) { // if all fail, the fault is more likely this peer's
			m.Note(ctx, &origins[i].Origin, lb.RTMP, Event{Kind: Unreached, Err: err})
		}
	}
}
