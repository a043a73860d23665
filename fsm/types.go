package fsm

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// DefaultVHost is the vhost of streams whose host is not a configured vhost, as in SRS.
const DefaultVHost = "__defaultVhost__"

// ErrStreamName is returned by [ParseStream] for text that names no stream.
var ErrStreamName = errors.New("not a stream name, want [vhost/]app/name")

// Stream identifies a live stream. App may contain slashes; VHost and Name never do.
type Stream struct {
	VHost string
	App   string
	Name  string
}

// String returns vhost/app/name with percent escapes wherever a part holds a
// slash, so that [ParseStream] reads it back.
func (s Stream) String() string {
	return url.PathEscape(s.VHost) + "/" + url.PathEscape(s.App) + "/" + url.PathEscape(s.Name)
}

// Compare orders streams by vhost, app and name.
func (s Stream) Compare(o Stream) int {
	return cmp.Or(cmp.Compare(s.VHost, o.VHost), cmp.Compare(s.App, o.App), cmp.Compare(s.Name, o.Name))
}

// IsZero reports whether s names nothing.
func (s Stream) IsZero() bool { return s == Stream{} }

// ParseStream reads [vhost/]app/name; a slash inside a part is written %2F.
func ParseStream(text string) (Stream, error) {
	parts := strings.Split(strings.Trim(text, "/"), "/")
	if len(parts) == 2 {
		parts = append([]string{DefaultVHost}, parts...)
	}
	if len(parts) != 3 {
		return Stream{}, fmt.Errorf("%w: %q", ErrStreamName, text)
	}
	for i, part := range parts {
		plain, err := url.PathUnescape(part)
		if err != nil || plain == "" {
			return Stream{}, fmt.Errorf("%w: %q", ErrStreamName, text)
		}
		parts[i] = plain
	}
	return Stream{VHost: parts[0], App: parts[1], Name: parts[2]}, nil
}

// OriginID is the server id of an origin: SRS keeps it in a file, so it
// survives restarts. Static origins take theirs from the configuration.
type OriginID string

// Incarnation is one run of an origin. SRS keeps Server over a restart and
// changes Service and PID; placements die with the incarnation they name.
type Incarnation struct {
	Server  string
	Service string
	PID     string
}

// IsSameProcess reports whether both are one run of one server.
func (o Origin) IsSameProcess(other *Origin) bool {
	return o.ID == other.ID && o.Incarnation == other.Incarnation
}

// IsSameServer is also true after a restart, and for a server that has returned at its address with a new id.
func (o Origin) IsSameServer(other *Origin) bool {
	return o.ID == other.ID || (len(o.Endpoints.RTMP) > 0 && slices.Equal(o.Endpoints.RTMP, other.Endpoints.RTMP))
}

// OriginState says what an origin may be used for.
type OriginState uint8

// Up accepts new streams. Draining accepts none. Down is agreed to be dead:
// its streams are placed elsewhere on their next request.
const (
	Up OriginState = iota
	Down
	Draining
)

// String returns the state as the API shows it.
func (s OriginState) String() string {
	switch s {
	case Up:
		return "up"
	case Down:
		return "down"
	case Draining:
		return "draining"
	default:
		return fmt.Sprintf("state(%d)", uint8(s))
	}
}

// DefaultWeight applies when an origin sets no weight. Weight 200 gets twice as many streams,
// weight 0 none.
const DefaultWeight = 100

// Origin is the replicated state of a media server.
type Origin struct {
	ID          OriginID
	Incarnation Incarnation
	DeviceID    string // as configured in SRS; may be empty
	IP          string // as registered; the endpoints are complete without it
	Endpoints   Endpoints
	Labels      []string // sorted; a pool is the origins that carry its label
	Weight      uint32
	// WeightPinned means that an operator set the weight: no heartbeat and no
	// configuration changes it.
	WeightPinned bool
	MaxStreams   uint32 // 0: no cap
	Static       bool   // configured; sends no heartbeats
	State        OriginState
	DrainUntil   time.Time // when Draining: end of the grace; zero: no deadline
	Evacuating   bool      `json:",omitempty"` // the drain moves the streams away; see [Evacuate]
	UpSince      time.Time // start of the current time in Up, for slow start
}

// Holder is one run of a peer. The epoch separates the holds of a restarted peer from those of its
// previous run.
type Holder struct {
	Peer  string
	Epoch uint64
}

// Placement is the agreed answer to "which origin has this stream".
type Placement struct {
	Stream      Stream
	Origin      OriginID    // the primary
	Copies      []Copy      `json:",omitempty"` // further origins
	Incarnation Incarnation // of the origin when the stream was placed
	Generation  uint64      // sequence number of the command that created it; a fencing token
	PlacedAt    time.Time
	Publishing  bool
	Holders     []Holder  // peers that keep it for their sessions, sorted; empty: idle
	IdleSince   time.Time // when the last holder left; zero: held
	Orphaned    bool      // the last holder was a peer that was lost
	// Alone means that one peer has made it without the log. A [State] never has such a placement.
	Alone bool `json:",omitempty"`
}

func (h Holder) compare(o Holder) int {
	return cmp.Or(cmp.Compare(h.Peer, o.Peer), cmp.Compare(h.Epoch, o.Epoch))
}
