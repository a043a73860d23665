package peers

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/sessions"
	"srsx/proxy/session/streamkey"
)

// Kind says what a [Question] asks for, and which of its fields apply. Peers of all releases read it.
type Kind string

// The kinds of questions. A peer that does not know a kind sends an empty [Answer].
const (
	Traffic  Kind = "traffic"  // the busiest streams, up to Limit
	Rates    Kind = "rates"    // the history of the traffic
	Sessions Kind = "sessions" // the oldest sessions, up to Limit, of Stream if it is set
	Kick     Kind = "kick"     // end the session ID, only at Peer if it is set
	count    Kind = "count"    // see Group.Usage
	relayed  Kind = "relayed"  // see Group.Relayed
	evict    Kind = "evict"    // see Group.EvictSilent
	problems Kind = "refused"  // see Group.Problems
	fixed    Kind = "fixed"    // see Group.FixedClients
	cuts     Kind = "cuts"     // see Group.CutClients
	hasKey   Kind = "has-key"  // see Group.AwaitKeyChange
	health   Kind = "health"   // see Group.AskHealth
)

// These limits keep an answer at about 5 MB.
const (
	maxStreams  = 50_000
	maxSessions = 20_000
	maxClients  = 10_000
)

// Question is the one message that a [Group] sends. Its JSON keys are part of the cluster protocol.
type Question struct {
	Kind    Kind     `json:"ask"`
	Stream  string   `json:"stream,omitempty"`
	Streams []string `json:"streams,omitempty"`
	Prefix  string   `json:"prefix,omitempty"` // see lb.Stream.HasPrefix; without Stream and Streams
	Peer    string   `json:"peer,omitempty"`
	ID      uint64   `json:"id,omitempty"`
	Limit   int      `json:"limit,omitempty"` // 0: the maximum

	Credentials sessions.Credentials `json:"credentials,omitempty"` // evict: of the newcomer
	// OnlyPublisher narrows Sessions to [Answer.Publisher]. It is no kind of its own, so that older
	// releases still answer, with their list.
	OnlyPublisher bool `json:"only_publisher,omitempty"`

	Origin lb.OriginID   `json:"origin,omitempty"` // fixed, cuts
	Moves  Moves         `json:"moves,omitempty"`  // fixed
	Within time.Duration `json:"within,omitempty"` // cuts

	KeyChange streamkey.Change `json:"key_change,omitzero"` // has-key

	Health *quality.Question `json:"health,omitempty"` // health
}

func (q Question) limitUpTo(most int) int { return min(cmp.Or(max(q.Limit, 0), most), most) }

// streamNames returns Question.Streams. It is nil for a list that is too long, so that peers scan
// all their sessions.
func streamNames(streams []lb.Stream) (names []string) {
	const maxNamed = 700 << 10 // bytes: keeps a question below 1 MB
	size := 0
	for _, s := range streams {
		name := s.String()
		size += len(name)
		if size > maxNamed {
			return nil
		}
		names = append(names, name)
	}
	return names
}

// sessionsIn returns the sessions of the named streams, or else of those with the prefix.
func (q Question) sessionsIn(table Table) (entries []*sessions.Entry) {
	if q.Stream == "" && len(q.Streams) == 0 {
		return slices.DeleteFunc(table.All(), func(e *sessions.Entry) bool { return !e.Request.Stream.HasPrefix(q.Prefix) })
	}
	for _, name := range append([]string{q.Stream}, q.Streams...) {
		if stream, err := lb.ParseStream(name); err == nil {
			entries = append(entries, table.OfStream(stream)...)
		}
	}
	return entries
}

// Answer is the reply of one peer. Its JSON keys are part of the cluster protocol.
type Answer struct {
	Peer     string    `json:"peer,omitempty"` // set by the receiver
	received time.Time // by the receiver's clock

	Sessions int             `json:"sessions"` // open, whether listed or not
	In       int64           `json:"in"`       // bytes a second
	Out      int64           `json:"out"`
	Traffic  []StreamTraffic `json:"traffic,omitempty"`
	Unlisted int             `json:"unlisted,omitempty"` // streams omitted from Traffic
	Listed   []Session       `json:"listed,omitempty"`
	Rates    []sessions.Rate `json:"rates,omitempty"`
	Kicked   bool            `json:"kicked,omitempty"`
	HasKey   bool            `json:"has_key,omitempty"`
	Silence  time.Duration   `json:"silence,omitempty"`
	Relayed  []string        `json:"relayed,omitempty"`

	Counts map[string]int   `json:"counts,omitempty"` // sessions by stream
	Fixed  map[string]Usage `json:"fixed,omitempty"`  // the streams of Counts that have fixed sessions

	Publisher *Publisher      `json:"publisher,omitempty"` // nil from an older release
	Clients   *Clients        `json:"clients,omitempty"`   // nil from an older release
	Health    *quality.Answer `json:"health,omitempty"`    // nil from an older release

	Problems
}

// Problems is what only single peers know.
type Problems struct {
	Refused  []registration.Refusal `json:"refused,omitempty"`
	Findings []doctor.Finding       `json:"findings,omitempty"`
	// ForOthers has what the peer's own doctor says in more detail.
	ForOthers []doctor.Finding `json:"for_others,omitempty"`
}

// StreamTraffic is the rate of one stream, in bytes a second.
type StreamTraffic struct {
	Stream   string `json:"stream"`
	Sessions int    `json:"sessions"`
	In       int64  `json:"in"`
	Out      int64  `json:"out"`
}

// Session is a session as the API shows it.
type Session struct {
	ID         string         `json:"id"` // unique in the cluster
	Peer       string         `json:"peer"`
	Stream     string         `json:"stream"`
	Display    string         `json:"display,omitempty"` // set by the receiver, like Peer and OriginName
	Origin     lb.OriginID    `json:"origin"`
	OriginName string         `json:"origin_name,omitempty"`
	Kind       string         `json:"kind"`
	Publish    bool           `json:"publish"`
	Client     netip.AddrPort `json:"client"`
	Started    time.Time      `json:"started"`
	BytesIn    int64          `json:"bytes_in"`
	BytesOut   int64          `json:"bytes_out"`

	AdmittedBy proxy.Basis `json:"admitted_by,omitempty"`
	KeyID      string      `json:"key_id,omitempty"`    // of its stream key
	FromPeer   bool        `json:"from_peer,omitempty"` // another peer or a channel, and so no viewer
}

func viewSession(i sessions.Info) Session {
	return Session{
		ID: strconv.FormatUint(i.ID, 10), Stream: i.Stream.String(), Origin: i.Origin, Kind: i.Kind, Publish: i.Publish,
		Client: i.Client, Started: i.Started, BytesIn: i.BytesIn, BytesOut: i.BytesOut,
		AdmittedBy: i.Grant.By, KeyID: i.Grant.KeyID, FromPeer: i.FromPeer,
	}
}
