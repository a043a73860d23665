package doctor

import "strings"

// Code is the kind of a [Finding], for programs. Only the kinds that a program treats in a special way have one.
type Code string

// The codes. They are a part of the API: do not change them.
const (
	Clients    Code = "clients"     // clients were refused or cut
	Streams    Code = "streams"     // streams are in trouble
	NewStreams Code = "new_streams" // no stream can be placed
	NoQuorum   Code = "no_quorum"   // a cause of NewStreams: no majority, or no leader
	Origins    Code = "origins"     // how many origins take streams
	Origin     Code = "origin"      // one origin takes none; What names it
	PortClosed Code = "port_closed" // the cluster port of Finding.Peer
	Versions   Code = "versions"    // the releases of the peers
	Setup      Code = "setup"       // a host's limits, clock or security
)

// WithCode returns f with a code.
func (f Finding) WithCode(code Code) Finding {
	f.Code = code

	return f
}

// AddCodes completes the findings of 0.5.0 and older, which have only texts. A new code needs no case here.
func AddCodes(findings []Finding) {
	byCheck := map[string]Code{
		"clients": Clients, "streams": Streams, "new streams": NewStreams, "origins": Origins, "versions": Versions,
		"descriptors": Setup, "clock": Setup, "security": Setup, "net.core.rmem_max": Setup, "net.core.wmem_max": Setup,
	}

	for i := range findings {
		f := &findings[i]
		if f.Code != "" {
			continue
		}

		peer, isOfPorts := strings.CutPrefix(f.Check, "ports of ")
		isUnreached := f.Level == Warn || strings.HasPrefix(f.What, "-cluster is not reached")

		switch {
		case isOfPorts && isUnreached:
			f.Code = PortClosed
			f.Peer = peer
		case f.Check == "quorum" && f.Level == Bad:
			f.Code = NoQuorum
		case strings.HasPrefix(f.Check, "origin "):
			f.Code = Origin
		default:
			f.Code = byCheck[f.Check]
		}
	}
}
