// Package kind defines what differs between media servers. Each product implements [Kind] in a
// package next to this one, and package detect finds the kind of each origin. No other code asks which
// product or version an origin is: it reads a [Dialect]. test/arch/products_test.go has the rule and its exceptions.
package kind

import (
	"context"
	"errors"
	"net/http"
	"regexp"

	"srsx/lb"
)

var (
	// ErrUnsupported means that an origin has no API for a question.
	ErrUnsupported = errors.New("it has no API for that")
	// ErrUnauthorized means that an origin's API wants other credentials.
	ErrUnauthorized = errors.New("its API wants a user and password, or a token")
	// ErrTooLarge means that an origin's list exceeds a limit, so none of it counts.
	ErrTooLarge = errors.New("its list of streams is too large")
)

// Kind is one product. It must be comparable. Its methods are safe for concurrent use.
type Kind interface {
	// Name is the value of "kind:" in the configuration.
	Name() string
	// Identify returns false unless the greeting comes from this product. It may ask the origin more,
	// at the endpoints that the client has. There may be none.
	Identify(ctx context.Context, c Client, g Greeting) (Identity, bool)
	// Dialect says how to address streams at an origin. For the zero identity, it must have the
	// folders and paths of all versions: the access rules use those until an origin has answered.
	Dialect(id Identity) Dialect
	// Streams calls add for each stream that the origin can play now. The identity has what the list
	// itself tells. After an error, the streams do not count.
	Streams(ctx context.Context, c Client, add func(Stream)) (Identity, error)
	// Load asks how busy the origin is.
	Load(ctx context.Context, c Client) (Load, error)
}

// Greeting is an origin's first answer: to a GET of [GreetingPath], whatever its status, or else to
// RTMP's connect.
type Greeting struct {
	Header http.Header
	Body   []byte
	// Connect has fmsVer and the texts in the field "data" of RTMP's answer.
	Connect map[string]string
}

// GreetingPath tells the version at SRS. Other servers name themselves in the header of their refusal.
const GreetingPath = "/api/v1/versions"

// Identity is what an origin says about itself. Any field may be empty.
type Identity struct {
	Version Version
	// Server outlives a restart, and Service and PID do not. They are those of SRS's heartbeat.
	Server, Service, PID string
	// Features are those of the origins behind a peer; see [Fleet.Features].
	Features []string
	// HLSVariant is MediaMTX's setting hlsVariant; empty: unknown.
	HLSVariant string
	// AuthMethod is its setting authMethod; empty: unknown.
	AuthMethod string
}

// Profile is what a peer knows about an origin.
type Profile struct {
	Identity
	Dialect

	Kind Kind
	// Known is false while the origin has not answered and has no configured kind. Kind is then the
	// generic one.
	Known bool
}

// Stream is an entry of an origin's list, with the origin's own names.
type Stream struct {
	VHost     string // empty: the default
	Path      string // app/name, or a path of one part
	Publisher string // the origin's id of the connection; may be empty
	// Idle means that it has no publisher: it starts on demand, or shows a placeholder.
	Idle bool
	// OnDemand means that the origin pulls it while it has players.
	OnDemand bool
	// Pattern, if set, replaces all other fields: the origin pulls each path that matches on demand.
	Pattern *regexp.Regexp
}

// Load is how busy an origin is. Zero means unknown. No origin tells its limit of connections.
type Load struct {
	CPU         float64 // 1 is all that the process can use
	Connections int64
	SentBytes   int64 // since its start

	HostCPU float64 // 1 is all cores of its machine
	// DefaultMaxConnections is the product's limit, unless its configuration sets another.
	DefaultMaxConnections int64
}

// Profiles finds the profile of an origin. Package detect implements it.
type Profiles interface {
	// Await waits for the first answer of an origin, for at most two seconds.
	Await(ctx context.Context, o lb.Origin) Profile
}
