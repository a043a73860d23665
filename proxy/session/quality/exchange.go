package quality

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
)

// Peers say nothing to each other about a healthy stream. A peer at which viewers suffer alerts the
// stream's owner. The owner then asks all holders for their parts, because a few slow viewers at one peer
// may be a small share of the whole audience.

// maxAsked bounds the streams of one question. The rest follow a second later.
const maxAsked = 1000

// concern is the state of a stream that has viewers in trouble at some peer.
type concern struct {
	isDue   bool      // alert the owner, or as the owner ask the others
	askedAt time.Time // when that was last done
	behind  int32     // this peer's viewers that were behind then

	others     []Part // the owner's last answers
	answeredAt time.Time
}

// noteConcern schedules the exchange for a stream whose viewers suffer at this peer.
func (m *Monitor) noteConcern(name lb.Stream, s *stream, now time.Time) {
	if !m.hasOthers() {
		return
	}
	c := s.concern
	needsOthers := s.behind > 0 && s.isPublished()
	needsOwner := !s.isOwner && s.isLive() && (s.behind > 0 || s.readDetails().local.Verdict.IsTrouble())
	isUndelivered := (s.waiting > 0 || s.readDetails().delivered.Verdict.IsTrouble()) && m.hasPublisher(name)
	isConcerned := needsOthers || needsOwner || isUndelivered
	switch {
	case !isConcerned:
		if c != nil && !c.isDue && now.Sub(c.askedAt) > othersLast {
			s.concern = nil
		}
	case c == nil:
		s.concern = &concern{isDue: true}
	case s.behind > c.behind, now.Sub(c.askedAt) >= askAgain:
		c.isDue = true
	}
	if s.concern != nil && s.concern.isDue {
		jobs.Signal(m.wake)
	}
}

// alerted schedules a question about a stream, if this peer has its publisher.
func (m *Monitor) alerted(s *stream, now time.Time) {
	if !s.isPublished() {
		return
	}
	if s.concern == nil {
		s.concern = &concern{}
	}
	s.concern.isDue = true
	if now.Sub(s.concern.askedAt) >= time.Second { // otherwise the next tick does it
		jobs.Signal(m.wake)
	}
}

// exchange sends the alerts, questions and changes that are due.
func (m *Monitor) exchange(ctx context.Context) {
	owned, foreign, news := m.takeDue(time.Now())

	var calls sync.WaitGroup
	if len(foreign) > 0 {
		calls.Go(func() { m.config.Ask(ctx, Question{Kind: alert, Streams: foreign}, foreign...) })
	}
	if len(news.Changes)+len(news.Streams) > 0 {
		calls.Go(func() { m.config.Ask(ctx, news) })
	}
	if len(owned) > 0 {
		answers, _ := m.config.Ask(ctx, Question{Kind: parts, Streams: owned, WithEdges: m.hasEdges()}, owned...)
		m.keepOthers(owned, byStream(answers))
	}

	calls.Wait()
}

func (m *Monitor) takeDue(now time.Time) (owned, foreign []lb.Stream, news Question) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, s := range m.streams {
		c := s.concern
		if c == nil || !c.isDue || len(owned)+len(foreign) == maxAsked {
			continue
		}
		c.isDue = false
		c.askedAt = now
		c.behind = s.behind
		if s.isPublished() {
			owned = append(owned, name)
		} else {
			foreign = append(foreign, name)
		}
	}

	news = m.news
	news.Kind = announce
	m.news = Question{}

	return owned, foreign, news
}

func (m *Monitor) keepOthers(asked []lb.Stream, found map[string][]Part) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range asked {
		if s := m.streams[name]; s != nil && s.concern != nil {
			s.concern.others = found[name.String()]
			s.concern.answeredAt = time.Now()
		}
	}
}

// judgeDelivery judges the way from the origin to the viewers, for a stream whose source is well.
func (m *Monitor) judgeDelivery(s *stream, now time.Time) Finding {
	var others []Part
	if m.hasOthers() && s.isPublished() {
		if s.concern == nil || now.Sub(s.concern.answeredAt) > othersLast {
			return Finding{}
		}
		others = s.concern.others
	}
	if s.behind == 0 && len(others) == 0 && !s.readDetails().delivered.Verdict.IsTrouble() {
		return Finding{}
	}
	own := Part{peer: m.config.Node, Viewers: int(s.viewers), Behind: int(s.behind), Delivered: s.readDetails().delivered}
	// The others' answers may still show pauses that the encoder has caused a little earlier.
	wasSteady := slices.Contains([]Verdict{OK, ViewersSlow, OriginSlow}, s.status.Verdict)
	return judgeParts(append([]Part{own}, others...), wasSteady && s.source != nil && s.source.isSteady())
}

// judgeParts is a pure function of what the peers have found. isSteady says that the encoder cannot have
// caused the pauses that an edge sees.
func judgeParts(all []Part, isSteady bool) Finding {
	var viewers, behind int
	var where []string
	var uneven, ofProtocol Finding
	for _, p := range all {
		switch {
		case p.Local.Verdict == PeerOverloaded, p.Local.Verdict == OriginSlow:
			return p.Local
		case p.Local.Verdict.IsTrouble() && isSteady:
			uneven = findingf(OriginSlow,
				"The origin or the line to an edge is slow: the encoder sends steadily, but the peer %s gets the stream unevenly. Look at that peer's upstream leg, and at the origin.", p.peer)
		case p.Delivered.Verdict.IsTrouble() && isSteady:
			ofProtocol = p.Delivered
		}
		viewers += p.Viewers
		behind += p.Behind
		if p.Behind > 0 {
			where = append(where, p.peer)
		}
	}
	if uneven.Verdict.IsTrouble() {
		return uneven
	}

	ofAll := judgeViewers(viewers, behind, nameSome(where))
	if rank(ofProtocol.Verdict) > rank(ofAll.Verdict) {
		return ofProtocol
	}

	return ofAll
}

// nameSome lists up to three names.
func nameSome(names []string) string {
	const most = 3
	slices.Sort(names)
	if len(names) > most {
		return strings.Join(names[:most], ", ") + " and others"
	}
	return strings.Join(names, ", ")
}
