package lb

import (
	"errors"
	"fmt"
	"syscall"
)

// ErrSilentPort from a probe means that the kernel has accepted a connection, but the origin has sent
// nothing on it. SRS 7.0.18 leaves a port like that once it has refused a client at max_connections.
var ErrSilentPort error = Verdict{Fault: FaultNoAnswer, Text: "it accepts, but answers nothing"}

// ErrStalled tells [Balancer.Suspect] that an origin's process hangs or is busy, while its host runs. Its text
// travels between peers: do not change it.
var ErrStalled error = Verdict{Fault: FaultNoAnswer | FaultStalled, Text: "no answer to a health check, although its host answers"}

// ErrFailsWithOthers is the reason for the probe of an origin that no peer has reported. It may hang.
var ErrFailsWithOthers error = Verdict{Fault: FaultNoAnswer, Text: "other origins fail too"}

// ErrSeenDead is the result of a poll that has confirmed a failure.
var ErrSeenDead = errors.New("a majority of the voters does not reach it")

// IsOwnFault reports whether a dial has failed because this peer is out of descriptors. That says nothing of the origin.
func IsOwnFault(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}

// OtherOriginError from a probe means that a server with another id answers at an origin's address.
type OtherOriginError struct{ Server string }

func (e OtherOriginError) Error() string {
	return fmt.Sprintf("server %.64q answers at its address", e.Server)
}

// SilentPortError tells [Balancer.Suspect] that one port of an origin answers nothing, although the
// others may work. Its text travels between peers and is stored in the log: do not change it.
type SilentPortError struct{ Port Protocol }

func (e SilentPortError) Error() string {
	return "its " + e.Port.String() + " port accepts connections, but answers nothing"
}

// OnlyPort returns an origin whose probe asks one port of o for an answer, and touches no other.
func OnlyPort(o Origin, port Protocol) Origin {
	only := Origin{ID: o.ID, Incarnation: Incarnation{Service: onlyPort}}
	switch {
	case port.Has(SpeaksHTTP):
		only.Endpoints.API = o.Endpoints.Of(port) // any HTTP port answers as an API does
	case port.Has(HasURL):
		only.Endpoints = only.Endpoints.With(port, o.Endpoints.Of(port))
	default:
		only.Endpoints.HTTP = o.Endpoints.Of(port) // without an API, the probe only connects
	}
	return only
}

const onlyPort = "only one port"

// IsOnlyPort reports whether o is a result of [OnlyPort].
func IsOnlyPort(o Origin) bool { return o.Incarnation == Incarnation{Service: onlyPort} }
