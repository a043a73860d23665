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

	// StartRebalance makes such a plan and lets the leader carry it out, instead of any earlier one.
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
	Pools   []Pool       `json:"pools"`   // how full each pool is
	Origins []OriginLoad `json:"origins"` // how full each origin is
}

// Pool says how full the origins with one label are. Only those that take new streams count as capacity.
// The streams of a draining origin count as load, because the others will get them.
type Pool struct {
	Name    string `json:"name"`    // the label of its origins, or * for all origins
	Origins int    `json:"origins"` // the number of origins that take new streams
	Streams int    `json:"streams"` // the number of streams at its origins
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
	ID             OriginID `json:"id"`              // the origin's id
	Name           string   `json:"name"`            // its name for people
	State          string   `json:"state"`           // up, down or draining
	Streams        int      `json:"streams"`         // the number of its streams
	Fullness       float64  `json:"fullness"`        // the used share of its tightest resource; 1 is full
	Tightest       string   `json:"tightest"`        // its tightest resource: cpu, connections, bandwidth or streams; empty: no limit is known
	CPUPercent     float64  `json:"cpu_percent"`     // 100 is all that its process can use
	Connections    int64    `json:"connections"`     // the number of its connections
	MaxConnections int64    `json:"max_connections"` // the limit of Connections; 0: unknown
	Bandwidth      int64    `json:"bandwidth"`       // in and out, in bytes a second
	MaxBandwidth   int64    `json:"max_bandwidth"`   // the limit of Bandwidth, in bytes a second; 0: unknown

	// Full means that a stated limit allows no further stream. Fullness may then be below 1, because the peers
	// keep some connections free for their checks.
	Full bool `json:"full,omitempty"`
}

// MaxMoves bounds the moves of one rebalance.
const MaxMoves = 10000

// RebalancePlan is a list of moves that even out the origins and cut no client.
type RebalancePlan struct {
	ID    uint64        `json:"id,omitempty"` // the id of the rebalance that carries it out
	Moves []PlannedMove `json:"moves"`        // the planned moves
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
	Stream     string   `json:"stream"` // vhost/app/name, with percent escapes
	Generation uint64   `json:"epoch"`  // the epoch of the placement that is to move
	From       OriginID `json:"from"`   // the id of the origin that has the stream
	To         OriginID `json:"to"`     // the id of the origin that gets it
	Load       float64  `json:"load"`   // the stream's load, in connections of average bandwidth
	Reason     string   `json:"reason"` // why the stream moves, or why the move was skipped

	// The system API adds these.
	Display  string `json:"display,omitempty"`   // the stream's name for people, without the default vhost
	FromName string `json:"from_name,omitempty"` // the name of the origin From
	ToName   string `json:"to_name,omitempty"`   // the name of the origin To
}

// PlannedLoad is an origin before and after a plan.
type PlannedLoad struct {
	ID           OriginID `json:"id"`            // the origin's id
	Name         string   `json:"name"`          // its name for people
	Weight       uint32   `json:"weight"`        // its share of the load, relative to the other origins
	Streams      int      `json:"streams"`       // the number of its streams now
	StreamsAfter int      `json:"streams_after"` // the number of its streams after the plan
	Load         float64  `json:"load"`          // its load now, in connections of average bandwidth
	LoadAfter    float64  `json:"load_after"`    // its load after the plan, in connections of average bandwidth
}

// Rebalance is the progress of a [RebalancePlan]. It ends with its leader's term.
type Rebalance struct {
	ID        uint64    `json:"id"`               // identifies the rebalance; 0: this leader has made none
	Started   time.Time `json:"started,omitzero"` // when it began
	Automatic bool      `json:"automatic"`        // the leader has started it by itself
	Pending   int       `json:"pending"`          // the number of moves that wait or are under way
	Moved     int       `json:"moved"`            // the number of moves that are done
	Skipped   int       `json:"skipped"`          // the number of moves whose streams have stayed
	// Skips has the first skipped moves.
	Skips []PlannedMove `json:"skips"`
}
