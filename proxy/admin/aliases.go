// Package admin is the system API, for the registration of origins, operators and monitoring.
//
// Package client calls that API from Go. [Client] and its types are aliases of those, and stay
// compatible across releases. [Server] and its configuration are internal. See docs/reference/api.md.
package admin

import (
	"crypto/tls"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
)

type object = jsonapi.Object

// The Go client and its types.
//
//nolint:revive // documented in client
type (
	AccessDecision      = client.AccessDecision
	AccessQuestion      = client.AccessQuestion
	AddedChannel        = client.AddedChannel
	Address             = client.Address
	CallError           = client.CallError
	Capacity            = client.Capacity
	Channel             = client.Channel
	ChannelEvent        = client.ChannelEvent
	ChannelInput        = client.ChannelInput
	ChannelOutput       = client.ChannelOutput
	ChannelRequest      = client.ChannelRequest
	Client              = client.Client
	ConfigChange        = client.ConfigChange
	ConfigRequest       = client.ConfigRequest
	ConfigSection       = client.ConfigSection
	ConfigSetting       = client.ConfigSetting
	ConfigVersion       = client.ConfigVersion
	CreatedKey          = client.CreatedKey
	EffectiveConfig     = client.EffectiveConfig
	EndShowRequest      = client.EndShowRequest
	EndedShow           = client.EndedShow
	Freshness           = client.Freshness
	HealthFilter        = client.HealthFilter
	HealthList          = client.HealthList
	HealthReport        = client.HealthReport
	HealthSummary       = client.HealthSummary
	KeyQuery            = client.KeyQuery
	KeyRequest          = client.KeyRequest
	KeyStatus           = client.KeyStatus
	Learnt              = client.Learnt
	Member              = client.Member
	OriginLoad          = client.OriginLoad
	PeerConfig          = client.PeerConfig
	PlannedLoad         = client.PlannedLoad
	PlannedMove         = client.PlannedMove
	Pool                = client.Pool
	Pull                = client.Pull
	RaftServer          = client.RaftServer
	Rebalance           = client.Rebalance
	RebalancePlan       = client.RebalancePlan
	RefusedRegistration = client.RefusedRegistration
	Reloaded            = client.Reloaded
	StreamKey           = client.StreamKey
	SwitchRequest       = client.SwitchRequest
	Verdict             = client.Verdict
)

// See the constants of the same names in package client.
const (
	AutoInput         = client.AutoInput
	ChannelAssigned   = client.ChannelAssigned
	ChannelIdle       = client.ChannelIdle
	ChannelOffAir     = client.ChannelOffAir
	ChannelOnAir      = client.ChannelOnAir
	ChannelStarting   = client.ChannelStarting
	ChannelSwitched   = client.ChannelSwitched
	ChannelUnassigned = client.ChannelUnassigned
	ChannelUnknown    = client.ChannelUnknown
	HealthPath        = client.HealthPath
	MaxMoves          = client.MaxMoves
)

// See the errors of the same names in package client.
var (
	ErrNoPeer      = client.ErrNoPeer
	ErrNoteIgnored = client.ErrNoteIgnored
)

// NewClient is [client.New].
func NewClient(base, token string, trust *tls.Config) *Client { return client.New(base, token, trust) }

// OriginPath returns the path of an origin.
func OriginPath(id string) string { return client.OriginPath(id) }

// PlacementPath returns the path of a stream's placement.
func PlacementPath(s lb.Stream) string { return client.PlacementPath(s) }

// StreamHealthPath returns the path of one stream's [HealthReport].
func StreamHealthPath(s lb.Stream) string { return client.StreamHealthPath(s) }
