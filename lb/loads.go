package lb

import (
	"context"
	"time"

	"srsx/fsm"
)

// Loads is the part of a [Balancer] that weighs the origins. The leader keeps all of it in memory, and a
// new leader has it again after a few seconds.
type Loads interface {
	// Measure tells the leader what this peer observes, until ctx ends. Call it once. Without it, each
	// of this peer's streams counts as an average one, and no rebalance moves it.
	Measure(ctx context.Context, m Meters)

	// TakeSeat counts a further player at an origin, or returns ErrNoRoom if a stated limit forbids that. It may
	// wait for the leader. Without one, it uses this peer's share of the room that was last known.
	TakeSeat(ctx context.Context, o Origin) error

	// AddSeats counts players that are connected already, or with a negative n, that have left.
	AddSeats(id OriginID, n int)

	// Capacity asks the leader how full the pools and the origins are.
	Capacity(ctx context.Context) (Capacity, error)

	// Pools returns the pools as the leader has last told them, or nothing if that was long ago. It does not wait.
	Pools() []Pool

	// PlanRebalance returns up to maxMoves moves that would even out the origins; 0 means [MaxMoves].
	// It may wait a few seconds for the audiences of new streams.
	PlanRebalance(ctx context.Context, maxMoves int) (RebalancePlan, error)

	// StartRebalance makes such a plan and lets the leader carry it out, instead of any earlier one. It
	// returns ErrOlderPeers while streams cannot move without a cut.
	StartRebalance(ctx context.Context, maxMoves int) (RebalancePlan, error)

	// Rebalance returns the progress of the leader's latest rebalance. CancelRebalance first drops the
	// moves that have not started.
	Rebalance(ctx context.Context) (Rebalance, error)
	CancelRebalance(ctx context.Context) (Rebalance, error)
}

// Meters are a peer's instruments. Only Usage is required.
type Meters struct {
	// Usage lists the streams that this peer has sessions on.
	Usage func() []StreamUsage
	// Ejected lists the origins that this peer avoids.
	Ejected func() []OriginID
	// RoundTrip measures the path to host:port.
	RoundTrip RoundTripMeter
	// Load asks an origin how busy it is, within a timeout. Only the leader calls it. The error matches
	// [errors.ErrUnsupported] if the origin cannot tell.
	Load func(ctx context.Context, o Origin) (Load, error)
	// Kind describes an origin's product, without waiting.
	Kind func(Origin) Kind
	// Sources narrows the choice for the streams that origins pull by themselves.
	Sources Sources
}

// Sources knows the streams that several origins can pull on demand, such as cameras.
type Sources interface {
	// Pullers returns the origins that can pull a stream, and those that do so now. Both are nil for any other
	// stream. It must not wait, or call the balancer.
	Pullers(Stream) (able, active []OriginID)
}

// Kind is what decides whether players can follow a stream from one origin to another.
type Kind struct {
	Product string
	// FragmentedHLS means that HLS may have fMP4 segments. A player cannot change between those and MPEG-TS.
	FragmentedHLS bool
}

// StreamUsage is what one peer's sessions of a stream take from its origins. Peers exchange it as JSON.
type StreamUsage struct {
	Stream    Stream `json:"s"`
	Players   int    `json:"n,omitempty"` // connections to an origin, so the viewers of an edge count once
	Seats     int    `json:"t,omitempty"` // of the players, those that stay connected
	Sent      int64  `json:"o,omitempty"` // to the players, in bytes a second
	Published bool   `json:"p,omitempty"` // the publisher is at this peer
	Received  int64  `json:"i,omitempty"` // from it, in bytes a second
	Fixed     bool   `json:"f,omitempty"` // a session cannot follow the stream to another origin
	// NeedsKind means that a session uses another protocol than RTMP, which differs between products.
	NeedsKind bool `json:"k,omitempty"`
	// BoundToKind means that an origin of another product would probably cut a player.
	BoundToKind bool      `json:"b,omitempty"`
	PlaysHLS    bool      `json:"h,omitempty"`
	Source      Protocol  `json:"v,omitempty"` // of the publisher
	Plays       Protocols `json:"r,omitempty"` // of the players
}

// NearlyFull is the fullness from which an origin gets a stream only if all others are as full.
const NearlyFull = fsm.NearlyFull

// AllOrigins is the name of the pool that has every origin.
const AllOrigins = "*"

// Capacity says how full the fleet is.
type Capacity struct {
	Pools   []Pool       `json:"pools"`
	Origins []OriginLoad `json:"origins"`
}

// Pool says how full the origins with one label are. Only those that take new streams count as capacity.
// The streams of a draining origin count as load, because the others will get them.
type Pool struct {
	Name    string `json:"name"`
	Origins int    `json:"origins"` // that take new streams
	Streams int    `json:"streams"`
	// Fullness is the used share of the pool's tightest resource, and may exceed 1. It is 1 without an
	// origin, and 0 if Tightest is empty.
	Fullness float64 `json:"fullness"`
	// Tightest is cpu, connections, bandwidth, streams or origins. It is empty if no limit is known.
	Tightest string `json:"tightest"`
	// FullnessAfterLoss is Fullness without the largest origin.
	FullnessAfterLoss float64 `json:"fullness_after_loss"`
	// CanLoseOrigin means that the others could carry the streams of any one origin.
	CanLoseOrigin bool `json:"can_lose_origin"`
}

// OriginLoad says how full one origin is. A limit of 0 is unknown.
type OriginLoad struct {
	ID             OriginID `json:"id"`
	Name           string   `json:"name"`
	State          string   `json:"state"`
	Streams        int      `json:"streams"`
	Fullness       float64  `json:"fullness"`
	Tightest       string   `json:"tightest"`
	CPUPercent     float64  `json:"cpu_percent"`
	Connections    int64    `json:"connections"`
	MaxConnections int64    `json:"max_connections"`
	Bandwidth      int64    `json:"bandwidth"` // in and out, in bytes a second
	MaxBandwidth   int64    `json:"max_bandwidth"`

	// Full means that a stated limit allows no further stream. Fullness may then be below 1, because the peers
	// keep some connections free for their checks.
	Full bool `json:"full,omitempty"`
}

// MaxMoves bounds the moves of one rebalance.
const MaxMoves = 10000

// RebalancePlan is a list of moves that even out the origins and cut no client.
type RebalancePlan struct {
	ID    uint64        `json:"id,omitempty"` // of the [Rebalance] that carries it out
	Moves []PlannedMove `json:"moves"`
	// Origins has the origins that are up, ordered by id.
	Origins []PlannedLoad `json:"origins"`
	// Staying counts the streams that cannot move, by the reason.
	Staying map[string]int `json:"staying"`
	// Unmeasured counts the streams on which some peer has not reported yet.
	Unmeasured int `json:"unmeasured"`
	// Truncated means that the plan has reached its limit of moves.
	Truncated bool `json:"truncated"`
	// Caveat is what no plan can know. The system API adds it.
	Caveat string `json:"caveat,omitempty"`
}

// PlannedMove is one move of a rebalance. Loads are in connections of average bandwidth.
type PlannedMove struct {
	Stream     string   `json:"stream"` // vhost/app/name; see [ParseStream]
	Generation uint64   `json:"epoch"`
	From       OriginID `json:"from"`
	To         OriginID `json:"to"`
	Load       float64  `json:"load"`
	Reason     string   `json:"reason"` // for the move, or why it was skipped

	// The system API adds these.
	Display  string `json:"display,omitempty"`
	FromName string `json:"from_name,omitempty"`
	ToName   string `json:"to_name,omitempty"`
}

// PlannedLoad is an origin before and after a plan.
type PlannedLoad struct {
	ID           OriginID `json:"id"`
	Name         string   `json:"name"`
	Weight       uint32   `json:"weight"`
	Streams      int      `json:"streams"`
	StreamsAfter int      `json:"streams_after"`
	Load         float64  `json:"load"`
	LoadAfter    float64  `json:"load_after"`
}

// Rebalance is the progress of a [RebalancePlan]. It ends with its leader's term.
type Rebalance struct {
	ID        uint64    `json:"id"` // 0: this leader has made none
	Started   time.Time `json:"started,omitzero"`
	Automatic bool      `json:"automatic"`
	Pending   int       `json:"pending"` // moves that wait or are under way
	Moved     int       `json:"moved"`
	Skipped   int       `json:"skipped"` // their streams are where they were
	// Skips has the first skipped moves.
	Skips []PlannedMove `json:"skips"`
}
