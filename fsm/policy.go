package fsm

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// ErrNoCandidate means that no origin may take the stream; the text of the
// error gives the reason for each.
var ErrNoCandidate = errors.New("no origin available")

// Policy chooses the origin of a new stream. It is local configuration and not replicated. If two
// peers choose differently, the first command in the log wins.
type Policy struct {
	Rules     []Rule        // the first match applies
	SlowStart time.Duration // an origin's share grows over this time; 0: at once
	Limits    Limits
	// RebalanceInterval is the time between two automatic rebalances; 0: there are none.
	RebalanceInterval time.Duration
}

// Rule narrows the candidates of matching streams to a pool: the origins that
// carry its label. Backup is used when no origin of the pool may take them.
type Rule struct {
	Match  string // vhost/app/name, * for any run of characters in one part
	Pool   string // empty: all origins
	Backup string // empty: none
	Copies int    // origins that get each published stream, up to MaxCopies; 0: one
}

// MaxCopies bounds [Rule.Copies]. The publisher's peer sends the stream once for each.
const MaxCopies = 8

// Copies returns on how many origins a stream should be published.
func (p Policy) Copies(stream Stream) int { return max(p.RuleOf(stream).Copies, 1) }

// Query asks where a stream should go.
type Query struct {
	Stream   Stream
	Protocol Protocol
	Avoid    []OriginID // unreachable from the requesting peer
	Barred   []OriginID // protected from a stream that may crash them
	Pullers  []OriginID // if not nil, no other origin has the stream's source
	Seats    int        // for the players that would come with the stream
	Now      time.Time

	// What has been measured. Each may be zero.
	Load       func(OriginID) Load
	Scale      Scale
	Running    func(Stream) (Usage, bool) // of a stream that has sessions already
	RoundTrips map[OriginID]time.Duration // from the peer that the origin should be near

	demand    float64 // of Stream
	displaced bool    // Stream has or had another origin
}

// Candidate is the evaluation of one origin.
type Candidate struct {
	Origin      OriginID
	Name        string // see [Origin.Name]
	Incarnation Incarnation
	Reason      string // why it was excluded; empty: it was eligible
	LacksRoom   bool   // the reason is one of its limits
	Chosen      bool

	// Of an eligible origin. The lowest Drawback wins, and among equals the lowest Score.
	Drawback  Drawback
	Score     float64 // load per weight
	Fullness  float64 // see [Gauge.Fullness]
	Tightest  Resource
	RoundTrip time.Duration // 0: unknown
}

func (o *originEntry) candidate(r rating) Candidate {
	return Candidate{
		Origin: o.ID, Name: o.Name(), Incarnation: o.Incarnation,
		Drawback: r.drawback, Score: r.score, Fullness: r.fullness, Tightest: r.tightest, RoundTrip: r.roundTrip,
	}
}

// Decision is the evaluation of all origins for one stream.
type Decision struct {
	Rule       string // pattern of the rule that matched; empty: none did
	Pool       string // required label; empty: all origins
	Candidates []Candidate
}

// Chosen returns the origin that the decision names, or an error matching
// [ErrNoCandidate] with the reasons.
func (d Decision) Chosen() (Candidate, error) {
	const maxReasons = 10 // keeps the error to one line
	var reasons []string
	cause := ErrNoCandidate
	for _, c := range d.Candidates {
		if c.Chosen {
			return c, nil
		}
		if c.LacksRoom {
			cause = ErrNoRoom
		}
		if len(reasons) < maxReasons {
			reasons = append(reasons, fmt.Sprintf("%s: %s", c.Name, c.Reason))
		}
	}
	if more := len(d.Candidates) - len(reasons); more > 0 {
		reasons = append(reasons, fmt.Sprintf("and %d more", more))
	}
	if len(reasons) == 0 {
		reasons = []string{"none is known"}
	}
	return Candidate{}, fmt.Errorf("%w: %s", cause, strings.Join(reasons, "; "))
}

// Choose decides where a new stream goes, or returns an error matching
// [ErrNoCandidate] with the reasons. It is a pure function: the same state and
// query give the same choice on every peer. It looks at each origin at most
// twice and allocates nothing.
func (p Policy) Choose(s *State, q Query) (Candidate, error) {
	r := p.RuleOf(q.Stream)
	q.complete(s)
	o, rated := p.best(s, &q, r.Pool, nil)
	if o == nil && r.Backup != "" {
		o, rated = p.best(s, &q, r.Backup, nil)
	}
	if o == nil {
		return p.Explain(s, q).Chosen()
	}
	chosen := o.candidate(rated)
	chosen.Chosen = true
	return chosen, nil
}

// complete looks the stream up. One that has sessions but no placement has lost it in a restart of its origin.
func (q *Query) complete(s *State) {
	var usage Usage
	if q.Running != nil {
		usage, q.displaced = q.Running(q.Stream)
	}
	q.demand = max(q.Scale.Demand(usage), 1)
	q.displaced = q.displaced || s.find(q.Stream) != nil
}

// Explain decides as Choose does and returns the evaluation of every origin.
func (p Policy) Explain(s *State, q Query) Decision {
	r := p.RuleOf(q.Stream)
	q.complete(s)
	d, ok := p.explain(s, &q, r.Pool)
	if !ok && r.Backup != "" {
		d, _ = p.explain(s, &q, r.Backup)
	}
	d.Rule = r.Match
	return d
}

func (p Policy) explain(s *State, q *Query, pool string) (d Decision, ok bool) {
	d = Decision{Pool: pool, Candidates: make([]Candidate, 0, len(s.origins))}
	chosen, _ := p.best(s, q, pool, func(o *originEntry, r rating, why exclusion) {
		c := o.candidate(r)
		c.Reason = why.reason(&o.Origin, q.Protocol, pool)
		c.LacksRoom = why == atCap || why == noRoom
		d.Candidates = append(d.Candidates, c)
	})
	if chosen == nil {
		return d, false
	}
	at, _ := s.searchOrigin(chosen.ID)
	d.Candidates[at].Chosen = true
	return d, true
}

// RuleOf returns the first matching rule, or the zero rule, which allows all origins.
func (p Policy) RuleOf(stream Stream) Rule {
	for _, r := range p.Rules {
		if r.matches(stream) {
			return r
		}
	}
	return Rule{}
}

// best returns the eligible origin with the best rating, or nil. If visit is not nil, it is called
// for every origin, ordered by id.
func (p *Policy) best(s *State, q *Query, pool string, visit func(*originEntry, rating, exclusion)) (*originEntry, rating) {
	best, rated, all := p.scan(s, q, pool, nil, nil)
	if visit != nil || all.mayHaveDrawbacks() {
		best, rated, _ = p.scan(s, q, pool, &all, visit)
	}
	return best, rated
}

// scan is one pass of best. Without the rivals of an earlier pass, no origin has a drawback.
func (p *Policy) scan(
	s *State, q *Query, pool string, known *rivals, visit func(*originEntry, rating, exclusion),
) (best *originEntry, rated rating, all rivals) {
	names := q.Stream.hash()
	gauge := Gauge{scale: q.Scale}
	for _, o := range s.origins {
		var own rating
		p.measure(o, q, &gauge)
		why := q.exclusion(&o.Origin, &gauge, pool)
		if why == eligible {
			p.rate(o, q, &gauge, &own)
			all.add(&o.Origin, &own)
			if known != nil {
				own.drawback = known.drawbackOf(&own)
			}
			own.tieBreak = mix(names ^ o.hash)
			if best == nil || own.beats(&rated) {
				best = o
				rated = own
			}
		}
		if visit != nil {
			visit(o, own, why)
		}
	}
	return best, rated, all
}

// exclusion is why an origin may not take a stream.
type exclusion uint8

const (
	eligible exclusion = iota
	outsidePool
	notUp
	otherProtocol
	noWeight
	atCap
	noRoom
	unreachable
	barred
	noSource
)

// ReasonNoSource excludes an origin that is not among [Query.Pullers].
const ReasonNoSource = "does not have this path"

// Exclusion says why an origin may not take the stream now, or returns "". It is the one answer for new streams,
// moves and their plans, and `placement explain` prints it. An empty pool has all origins.
func (q *Query) Exclusion(o *Origin, g *Gauge, pool string) string {
	return q.exclusion(o, g, pool).reason(o, q.Protocol, pool)
}

// TakesStreams is the part of [Query.Exclusion] that depends on no stream and no load.
func (o Origin) TakesStreams() bool { return o.State == Up && o.Weight > 0 }

func (q *Query) exclusion(o *Origin, g *Gauge, pool string) exclusion {
	switch {
	case pool != "" && !slices.Contains(o.Labels, pool):
		return outsidePool
	case o.State != Up:
		return notUp
	case len(o.Endpoints.Of(q.Protocol)) == 0:
		return otherProtocol
	case o.Weight == 0:
		return noWeight
	case o.MaxStreams > 0 && g.Streams >= int(o.MaxStreams):
		return atCap
	case slices.Contains(q.Avoid, o.ID):
		return unreachable
	case slices.Contains(q.Barred, o.ID):
		return barred
	case q.Pullers != nil && !slices.Contains(q.Pullers, o.ID):
		return noSource
	case g.Room() <= q.Seats:
		return noRoom
	default:
		return eligible
	}
}

func (e exclusion) reason(o *Origin, protocol Protocol, pool string) string {
	switch e {
	case outsidePool:
		return "not in pool " + pool
	case notUp:
		return o.State.String()
	case otherProtocol:
		return "does not serve " + protocol.String()
	case noWeight:
		return "weight 0"
	case atCap:
		return fmt.Sprintf("full: %d streams", o.MaxStreams)
	case noRoom:
		return ReasonNoRoom
	case unreachable:
		return "not reached from this peer"
	case noSource:
		return ReasonNoSource
	case barred:
		return "the stream is suspected of crashing origins"
	default:
		return ""
	}
}

const hashStart = 0xcbf29ce484222325

func (s Stream) hash() uint64 {
	return hashText(hashText(hashText(hashStart, s.VHost), s.App), s.Name)
}

// hashText adds text and a zero byte to an FNV-1a hash.
func hashText(hash uint64, text string) uint64 {
	const prime = 0x100000001b3
	for i := range len(text) {
		hash = (hash ^ uint64(text[i])) * prime
	}
	return hash * prime
}

// mix is the finalizer of MurmurHash3.
func mix(x uint64) uint64 {
	x = (x ^ x>>33) * 0xff51afd7ed558ccd
	x = (x ^ x>>33) * 0xc4ceb9fe1a85ec53
	return x ^ x>>33
}

// ErrRule is returned by [Rule.Validate].
var ErrRule = errors.New("a rule matches vhost/app/name, with * for any run of characters in one part")

// Validate reports whether the rule can match anything and names a pool or a number of copies.
func (r Rule) Validate() error {
	vhost, app, name, ok := r.parts()
	complete := ok && vhost != "" && app != "" && name != ""
	onlyCopies := r.Copies != 0 && r.Backup == ""
	hasEffect := r.Pool != "" || onlyCopies
	if !complete || !hasEffect {
		return fmt.Errorf("%w: %q -> %q", ErrRule, r.Match, r.Pool)
	}
	if r.Copies < 0 || r.Copies > MaxCopies {
		return fmt.Errorf("copies is %d, want 1 to %d", r.Copies, MaxCopies)
	}
	return nil
}

func (r Rule) parts() (vhost, app, name string, ok bool) {
	vhost, rest, _ := strings.Cut(r.Match, "/")
	app, name, ok = strings.Cut(rest, "/")
	return vhost, app, name, ok && !strings.Contains(name, "/")
}

// matches also accepts other spellings that clients use for a stream: decoded percent escapes, and
// a name without wildcards that ends in .flv or .mp4.
func (r Rule) matches(stream Stream) bool {
	vhost, app, name, ok := r.parts()
	if !ok || !glob(vhost, stream.VHost) || !globDecoded(app, stream.App) {
		return false
	}
	extension, named := strings.CutPrefix(name, stream.Name)
	media := extension == ".flv" || extension == ".mp4"
	withExtension := named && media
	return withExtension || globDecoded(name, stream.Name)
}

func globDecoded(pattern, text string) bool {
	if glob(pattern, text) {
		return true
	}
	decoded, err := url.PathUnescape(text)
	return err == nil && decoded != text && glob(pattern, decoded)
}

// glob matches text against a pattern in which * stands for any run.
func glob(pattern, text string) bool {
	head, rest, star := strings.Cut(pattern, "*")
	if !strings.HasPrefix(text, head) {
		return false
	}
	text = text[len(head):]
	for star {
		var part string
		part, rest, star = strings.Cut(rest, "*")
		if !star {
			return strings.HasSuffix(text, part)
		}
		at := strings.Index(text, part)
		if at < 0 {
			return false
		}
		text = text[at+len(part):]
	}
	return text == ""
}
