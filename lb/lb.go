// Package lb decides and remembers which origin holds which stream. The
// [Balancer] interface is what the proxy sees; lb/replicated and lb/local
// implement it, and lb/lbtest is its contract.
package lb

import "srsx/fsm"

// Aliases of the types in package fsm, so that the proxy imports only lb.
//
//nolint:revive // documented in fsm
type (
	Stream      = fsm.Stream
	OriginID    = fsm.OriginID
	Incarnation = fsm.Incarnation
	Protocol    = fsm.Protocol
	Protocols   = fsm.Protocols
	Trait       = fsm.Trait
	Endpoints   = fsm.Endpoints
	OriginState = fsm.OriginState
	Origin      = fsm.Origin
	Placement   = fsm.Placement
	Shift       = fsm.Shift
	ListQuery   = fsm.ListQuery
	Holder      = fsm.Holder
	Copy        = fsm.Copy
	CopyState   = fsm.CopyState
)

// See the constants of the same names in fsm.
const (
	DefaultVHost  = fsm.DefaultVHost
	ProtocolCount = fsm.ProtocolCount
	DefaultWeight = fsm.DefaultWeight

	RTMP = fsm.RTMP
	HTTP = fsm.HTTP
	API  = fsm.API
	SRT  = fsm.SRT
	RTC  = fsm.RTC
	RTSP = fsm.RTSP

	AnyTrait     = fsm.AnyTrait
	OverTCP      = fsm.OverTCP
	OverUDP      = fsm.OverUDP
	SpeaksHTTP   = fsm.SpeaksHTTP
	HasURL       = fsm.HasURL
	CarriesMedia = fsm.CarriesMedia
	IsStandard   = fsm.IsStandard

	Up       = fsm.Up
	Down     = fsm.Down
	Draining = fsm.Draining

	Absent  = fsm.Absent
	Joining = fsm.Joining
	Live    = fsm.Live
	Leaving = fsm.Leaving

	LeaveTimeout = fsm.LeaveTimeout
)

// FoundHolder holds the streams that reached their origin without srsx; see [fsm.FoundHolder].
var FoundHolder = fsm.FoundHolder //nolint:gochecknoglobals // a constant

// ParseStream reads [vhost/]app/name; see [fsm.ParseStream].
func ParseStream(text string) (Stream, error) { return fsm.ParseStream(text) }

// EscapePrefix writes the start of a stream's name with escapes; see [fsm.EscapePrefix].
func EscapePrefix(prefix string) string { return fsm.EscapePrefix(prefix) }

// ParseProtocol returns the protocol of a name; see [fsm.ParseProtocol].
func ParseProtocol(name string) (p Protocol, found bool) { return fsm.ParseProtocol(name) }

// EndpointsFrom returns the endpoints that a function gives for each protocol.
func EndpointsFrom(of func(Protocol) []string) Endpoints { return fsm.EndpointsFrom(of) }
