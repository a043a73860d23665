package show

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/lru"
)

const (
	callOnAir   = group.Call[onAirQuestion, onAirAnswer](group.ShowsOnAir)
	callHearRow = group.Call[heardRow, group.Nothing](group.KnowsShows)
)

// heardRow is one that the log has not taken. It may be empty.
type heardRow struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

type onAirQuestion struct {
	Streams []lb.Stream `json:"streams,omitempty"` // none: all
}

// onAirAnswer names the latest show of each stream. A show without an identity has only the digest of its stream.
type onAirAnswer struct {
	Fed    []ID `json:"fed,omitempty"` // by an encoder of this peer
	Others []ID `json:"others,omitempty"`
}

const (
	// quickAnswer is how long a question about an encoder waits before it goes to more peers, or is given up.
	quickAnswer = 500 * time.Millisecond
	maxFeeders  = 1 << 16
)

// Members asks the members of a cluster. This peer knows the show of a stream in two cases:
//
//   - A peer that answers has its encoder. That may be this one.
//   - All members answer, so none has begun another show unheard.
//
// The log is no proof, because a show can begin without it. Members is safe for concurrent use.
type Members struct {
	shows   *Register
	peers   *group.Group
	own     Own
	feeders lru.Cache[lb.Stream, group.Member] // that had the encoder last, and are asked first
}

// Own is what this peer knows by itself.
type Own interface {
	// Fed returns those of the streams whose latest show has its encoder here. No streams means all.
	Fed(streams []lb.Stream) []lb.Stream
	// LostLogAt returns since when this peer has been without the majority or Redis, or zero. It may not know all members then.
	LostLogAt() time.Time
}

// NewMembers also lets this peer answer the others.
func NewMembers(shows *Register, peers *group.Group, own Own) *Members {
	m := &Members{shows: shows, peers: peers, own: own, feeders: lru.New[lb.Stream, group.Member](maxFeeders)}
	callOnAir.Serve(peers, m.answer)

	if shows != nil {
		callHearRow.Serve(peers, m.hearRow)
	}

	return m
}

func (m *Members) hearRow(news heardRow) group.Nothing {
	m.shows.hear(row{key: news.Key, value: news.Value})

	return group.Nothing{}
}

func (m *Members) answer(q onAirQuestion) (a onAirAnswer) {
	isFed := make(map[lb.Stream]bool)
	for _, stream := range m.own.Fed(q.Streams) {
		isFed[stream] = true
		a.Fed = append(a.Fed, cmp.Or(m.shows.Latest(stream).ID, ID(keyOf(stream))))
	}

	for _, stream := range q.Streams {
		if isFed[stream] {
			continue
		}

		if id := m.shows.Latest(stream).ID; id != "" {
			a.Others = append(a.Others, id)
		}
	}

	return a
}

// IsAnyMissing reports whether gossip or Redis misses a member. No encoder waits for that one.
func (m *Members) IsAnyMissing() bool { return m.peers.Size() < len(m.peers.Names()) }

// IsFed reports whether a peer that answers within half a second has the encoder of a stream's latest show.
func (m *Members) IsFed(ctx context.Context, stream lb.Stream) bool {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), quickAnswer)
	defer cancel()

	unfed, _ := m.ask(ctx, m.peers.Holders(0, stream).AndSelf(), []lb.Stream{stream})

	return len(unfed) == 0
}

// Unknown is the [Source] of a member.
func (m *Members) Unknown(ctx context.Context, streams []lb.Stream) (unknown []lb.Stream, isUrgent bool) {
	if m.peers.IsSingle() {
		return nil, false
	}

	unfed := m.askLastFeeders(ctx, streams)
	if len(unfed) == 0 {
		return nil, false
	}

	// Without Redis, no member is ever missed here, although the others miss this one.
	lostAt := m.own.LostLogAt()
	isCutOff := !lostAt.IsZero() && time.Since(lostAt) > DoubtTime
	if isCutOff {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, quickAnswer/2)
		defer cancel()
	}

	unfed, haveAllAnswered := m.ask(ctx, m.peers.Holders(0, unfed...).AndSelf(), unfed)

	switch {
	case !haveAllAnswered: // the encoder's peer may only be slow
		return unfed, isCutOff
	case m.IsAnyMissing():
		return unfed, true
	case !lostAt.IsZero():
		return unfed, isCutOff
	default:
		return nil, false
	}
}

// askLastFeeders spares the other peers the questions about a show that stays at its peer.
func (m *Members) askLastFeeders(ctx context.Context, streams []lb.Stream) (unfed []lb.Stream) {
	ctx, cancel := context.WithTimeout(ctx, quickAnswer)
	defer cancel()

	byFeeder := make(map[group.Member][]lb.Stream)
	for _, stream := range streams {
		if feeder, isKnown := m.feeders.Get(stream); isKnown {
			byFeeder[feeder] = append(byFeeder[feeder], stream)
		} else {
			unfed = append(unfed, stream)
		}
	}

	var asking sync.WaitGroup
	var adding sync.Mutex
	for feeder, its := range byFeeder {
		asking.Go(func() {
			left, _ := m.ask(ctx, m.peers.Only(feeder), its)

			adding.Lock()
			defer adding.Unlock()

			unfed = append(unfed, left...)
		})
	}
	asking.Wait()

	return unfed
}

// ask returns the streams whose encoder none of the peers has. It hears of the shows that they name.
func (m *Members) ask(ctx context.Context, to group.Peers, streams []lb.Stream) (unfed []lb.Stream, haveAllAnswered bool) {
	open := make(map[string]lb.Stream, len(streams))
	for _, stream := range streams {
		open[keyOf(stream)] = stream
		m.feeders.Remove(stream)
	}

	haveAllAnswered = true
	for reply := range callOnAir.AskEach(ctx, to, onAirQuestion{Streams: streams}) {
		haveAllAnswered = haveAllAnswered && reply.Err == nil

		for _, id := range slices.Concat(reply.Answer.Fed, reply.Answer.Others) {
			m.shows.Hear(id)
		}

		at := slices.IndexFunc(to.Members, func(member group.Member) bool { return member.Name == reply.Peer })
		for _, id := range reply.Answer.Fed {
			if stream, isOpen := open[id.key()]; isOpen {
				m.feeders.Add(stream, to.Members[at])
				delete(open, id.key())
			}
		}

		if len(open) == 0 {
			break
		}
	}

	return slices.Collect(maps.Values(open)), haveAllAnswered
}
