package quality

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
)

// List returns the live streams of all peers.
func (m *Monitor) List(ctx context.Context, f Filter) List {
	answers, gaps := m.askAll(ctx, Question{Kind: list, Prefix: f.Prefix, OnlyTrouble: f.Trouble, WithEdges: true})
	l := List{Gaps: gaps, Streams: []Summary{}, Counts: make(map[Verdict]int), Clients: sumClients(answers)}
	live := byStream(answers)
	if m.config.Found != nil && !f.Trouble {
		for _, name := range m.config.Found() { // without viewers, no peer has a part of them
			if name.HasPrefix(f.Prefix) && live[name.String()] == nil {
				live[name.String()] = []Part{}
			}
		}
	}

	for text, all := range live {
		name, err := lb.ParseStream(text)
		if err != nil {
			continue
		}
		s := m.summarize(name, all, gaps)
		l.Counts[s.Verdict]++
		if !s.Trouble {
			s.Text = ""
		}
		if s.Trouble || !f.Trouble {
			l.Streams = append(l.Streams, s)
		}
	}
	slices.SortFunc(l.Streams, func(a, b Summary) int { return troubleFirst(a.Verdict, b.Verdict, a.Stream, b.Stream) })
	l.Total = len(l.Streams)
	for _, a := range answers {
		if !f.Trouble { // a peer leaves healthy streams out first
			l.Total += a.Unlisted
		}
	}
	return l
}

// Inspect returns all that the peers know of a stream. The error wraps [lb.ErrNotFound].
func (m *Monitor) Inspect(ctx context.Context, name lb.Stream) (Report, error) {
	answers, gaps := m.askAll(ctx, Question{Kind: inspect, Streams: []lb.Stream{name}, WithEdges: true}, name)
	all := slices.DeleteFunc(byStream(answers)[name.String()], func(p Part) bool { return p.Detail == nil || len(p.Detail.Points) != historyLength })
	placement, _ := m.config.Placement(name)
	if len(all) == 0 && !placement.Publishing {
		return Report{}, notFound(name, gaps)
	}
	r := Report{
		Summary: m.summarize(name, all, gaps), Gaps: gaps, Live: placement.Publishing,
		Peers: []Peer{}, Audience: []Audience{}, WorstViewers: []Viewer{}, History: mergeHistory(all),
	}
	for i, p := range all {
		if p.Ended {
			continue
		}
		if i > 0 && !p.Published {
			p.Detail.Peer.Upstream = p.Detail.Encoder
		}
		r.Live = true
		r.Peers = append(r.Peers, p.Detail.Peer)
		r.Audience = append(r.Audience, p.Detail.Audience...)
		r.WorstViewers = append(r.WorstViewers, p.Detail.Worst...)
	}
	slices.SortStableFunc(r.WorstViewers, func(a, b Viewer) int {
		return cmp.Or(trueFirst(a.Behind, b.Behind), cmp.Compare(valueOf(b.LagMS), valueOf(a.LagMS)))
	})
	r.WorstViewers = r.WorstViewers[:min(len(r.WorstViewers), worstViewers)]
	var longestStill time.Duration
	if len(all) > 0 {
		r.Encoder = all[0].Detail.Encoder
		r.Origin = all[0].Detail.Origin
		longestStill = time.Duration(all[0].Detail.LongestStillMS) * time.Millisecond
	}
	r.Advice = advise(&r, longestStill)
	r.Text = conclusion(&r)
	return r, nil
}

func notFound(name lb.Stream, gaps Gaps) error {
	err := fmt.Errorf("live stream %s: %w", name.Short(), lb.ErrNotFound)
	if len(gaps.Silent) > 0 {
		return fmt.Errorf("%w; no answer from %s", err, nameSome(gaps.Silent))
	}
	return err
}

// askAll asks this peer and the others at once. This peer's answer is first.
func (m *Monitor) askAll(ctx context.Context, q Question, about ...lb.Stream) (answers []Answer, gaps Gaps) {
	own := make(chan Answer, 1)
	go func() { own <- m.Answer(q) }()
	if m.config.Ask != nil {
		answers, gaps = m.config.Ask(ctx, q, about...)
	}
	gaps.Silent = append([]string{}, gaps.Silent...) // never null in JSON
	gaps.Outdated = []string{}
	return append([]Answer{<-own}, answers...), gaps
}

// byStream groups the parts of some answers. The first part of a stream is its best source: the publisher,
// or else a pull.
func byStream(answers []Answer) map[string][]Part {
	found := make(map[string][]Part)
	for _, a := range answers {
		for _, p := range a.Parts {
			p.peer = a.Peer
			found[p.Stream] = append(found[p.Stream], p)
		}
	}
	for _, all := range found {
		slices.SortFunc(all, func(a, b Part) int {
			return cmp.Or(
				trueFirst(a.Published, b.Published), trueFirst(a.Protocol != "", b.Protocol != ""),
				trueFirst(b.isOfEdge, a.isOfEdge), cmp.Compare(a.peer, b.peer),
			)
		})
	}
	return found
}

// summarize takes the verdict from the stream's owner. Without a publisher there may be several, and the
// worst counts.
func (m *Monitor) summarize(name lb.Stream, all []Part, gaps Gaps) Summary {
	s := Summary{Stream: name.String(), Display: name.Short()}
	var held Finding
	for _, p := range all {
		s.Viewers += p.Viewers
		s.Behind += p.Behind
		isWorse := held.Verdict == "" || rank(p.Held.Verdict) > rank(held.Verdict)
		if isWorse && p.Published == all[0].Published {
			held = p.Held
			s.Since = p.Since
		}
	}
	if len(all) > 0 && all[0].Protocol != "" {
		s.Peer = all[0].peer
		s.Protocol = all[0].Protocol
		s.Media = all[0].Media
		s.BitRate = all[0].BitRate
	}
	if held.Verdict == "" {
		held = m.withoutOwner(name, all, gaps)
	}
	s.Verdict = held.Verdict
	s.Trouble = held.Verdict.IsTrouble()
	s.Text = held.Text
	return s
}

// withoutOwner explains why no peer has given a verdict.
func (m *Monitor) withoutOwner(name lb.Stream, all []Part, gaps Gaps) Finding {
	placement, _ := m.config.Placement(name)
	viewers := judgeParts(all, false)
	switch {
	case placement.Found():
		return findingf(Unmeasured, "The stream came to its origin without srsx, so its encoder is not measured.")
	case !placement.Publishing:
		return findingf(Unmeasured, "The stream has no publisher.")
	case len(gaps.Silent) > 0:
		return findingf(CannotTell, "Cannot tell: no peer that answers has the publisher, and %s did not answer. Look at that peer first.", nameSome(gaps.Silent))
	case viewers.Verdict.IsTrouble():
		return viewers
	default:
		return findingf(Unmeasured, "The publisher has only just come or gone. Ask again in a moment.")
	}
}

// conclusion returns the report's first sentences. For a stream that is well, they point to past trouble.
func conclusion(r *Report) string {
	text := explain(Finding{Verdict: r.Verdict, Text: r.Text}).Text
	if r.Trouble {
		return text
	}
	if !r.Live {
		text = "The stream has ended."
	}
	if r.Behind > 0 {
		text += fmt.Sprintf(" Of %d viewers, only %d fell behind.", r.Viewers, r.Behind)
	}
	for i, p := range slices.Backward(r.History.Points) {
		if p.Verdict.IsTrouble() {
			ago := time.Duration(len(r.History.Points)-i) * historyStep
			return text + fmt.Sprintf(" Its verdict was %s about %.0f s ago.", p.Verdict, ago.Seconds())
		}
	}
	return text
}

// mergeHistory aligns the peers' points at the newest, and leaves out the time before the stream began. At
// each step, the first part that had a source gives its figures.
func mergeHistory(all []Part) History {
	points := make([]Point, historyLength)
	for i := range points {
		merged := Point{Verdict: Unmeasured}
		for _, part := range all {
			p := part.Detail.Points[i]
			worst := verdicts[max(rank(merged.Verdict), rank(p.Verdict))]
			delay := max(merged.PeerDelayMS, p.PeerDelayMS)
			behind := merged.Behind + p.Behind
			if merged.Verdict == Unmeasured && merged.BitRate == 0 {
				merged = p
			}
			merged.Verdict = worst
			merged.PeerDelayMS = delay
			merged.Behind = behind
		}
		points[i] = merged
	}
	for len(points) > 0 && isEmpty(points[0]) {
		points = points[1:]
	}
	if last := len(points) - 1; last >= 0 && isEmpty(points[last]) { // a step that has only just begun
		points = points[:last]
		return History{Step: historyStep.Seconds(), End: time.Now().Truncate(historyStep), Points: points}
	}
	return History{Step: historyStep.Seconds(), End: time.Now().Truncate(historyStep).Add(historyStep), Points: points}
}

func isEmpty(p Point) bool { return p.Verdict == Unmeasured && p.BitRate == 0 && p.Behind == 0 }

// troubleFirst compares two streams for a list.
func troubleFirst(a, b Verdict, nameOfA, nameOfB string) int {
	return cmp.Or(trueFirst(a.IsTrouble(), b.IsTrouble()), cmp.Compare(nameOfA, nameOfB))
}

// valueOf returns the zero value for nil.
func valueOf[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
