package doctor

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
