package backend

import (
	"context"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/node"
	clusterpeer "srsx/cluster/peer"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/shared"
)

// Config configures a [Backend].
type Config struct {
	Settings  *config.Config
	Dir       *node.DataDir
	Node      string
	Version   string
	Address   string // host at which other peers reach this one
	Addresses Addresses
	Store     *shared.Store
	Peers     *group.Group
	Metrics   prometheus.Registerer
	Log       *slog.Logger

	// Probe checks an origin.
	Probe func(context.Context, lb.Origin) error
	// Vitals returns the figures that this peer reports. It may be called before [Open] returns.
	Vitals func() clusterpeer.Vitals
	// Answer answers the question of another peer.
	Answer func(question []byte) ([]byte, error)
	// HasRules reports whether this peer knows which clients it may admit. It is called only while the balancer runs.
	HasRules func() bool
	// StartsReady makes the peer ready before it has caught up with its fleet.
	StartsReady bool

	// From the predecessor in a hot restart, and zero otherwise.
	HasTakenOver bool
	Epoch        uint64
	Snapshot     []byte // the state of -lb memory
}

// Addresses is what a member of a cluster tells the others about its listeners.
type Addresses interface {
	AdvertisedHost(listener string) string
	SystemAddress() string
	MediaPorts() gossip.Ports
	MediaHosts() gossip.Hosts
}
