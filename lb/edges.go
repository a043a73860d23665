package lb

import (
	"net"
	"net/netip"
	"strconv"
)

// EdgeReport is what an edge says of itself, so that peers can send viewers to it. It is not changed once made.
type EdgeReport struct {
	EdgeSite
	EdgeUsage

	Made     int64  `json:"made"` // Unix microseconds by the edge's clock; only orders its reports
	Stopping bool   `json:"stopping,omitempty"`
	NotReady string `json:"not_ready,omitempty"` // why it refuses viewers

	// Drain is added by peers. They set NotReady with it, for a peer that does not know of the drain yet.
	Drain EdgeDrain `json:"drain,omitzero"`
	// Arrivals counts the redirected requests that have come, by listener.
	Arrivals map[string]uint64 `json:"arrivals,omitempty"`

	Pulls []EdgePull `json:"pulls,omitempty"`
}

// EdgeDrain is what the operator wants of an edge.
type EdgeDrain struct {
	IsOn      bool `json:"on,omitempty"`
	IsOverdue bool `json:"overdue,omitempty"` // the deadline has passed
}

// EdgeSite says where viewers reach an edge.
type EdgeSite struct {
	Name      string              `json:"name"`
	Host      string              `json:"host,omitempty"`  // empty: no viewer is sent there
	Ports     map[string]EdgePort `json:"ports,omitempty"` // by the listener's flag: rtmp, http, api, srt
	Region    string              `json:"region,omitempty"`
	Redirects bool                `json:"redirects,omitempty"`  // it may send a viewer on
	LeadsBack bool                `json:"leads_back,omitempty"` // always true; without it, peers of 0.7.0 give HLS viewers no way back
}

// EdgePort is one listener of an edge.
type EdgePort struct {
	Number uint16 `json:"number"`
	TLS    bool   `json:"tls,omitempty"`
}

// Base returns scheme://host:port of a listener, or "" if it is off. scheme is the one without TLS.
func (s EdgeSite) Base(listener, scheme string) string {
	port, isOn := s.Ports[listener]
	if !isOn {
		return ""
	}

	if port.TLS {
		scheme += "s"
	}

	return scheme + "://" + net.JoinHostPort(s.Host, strconv.Itoa(int(port.Number)))
}

// EdgeUsage is what an edge carries. A limit of 0 means none.
type EdgeUsage struct {
	Viewers      int   `json:"viewers"`       // the number of its viewers
	Publishers   int   `json:"publishers"`    // the number of its publishers
	Sessions     int   `json:"sessions"`      // the number of viewers, pulls and publishers, as the limit counts them
	MaxSessions  int   `json:"max_sessions"`  // the limit of Sessions; 0: none
	Bandwidth    int64 `json:"bandwidth"`     // bytes a second to viewers
	MaxBandwidth int64 `json:"max_bandwidth"` // the limit of Bandwidth, in bytes a second; 0: none
}

// EdgePull is a stream that an edge pulls, by any protocol.
type EdgePull struct {
	Stream  string `json:"stream"` // as by [Stream.Short]
	Viewers int    `json:"viewers,omitempty"`
	Rate    int64  `json:"rate,omitempty"` // bytes a second to one viewer; 0: not measured yet
}

// EdgeQuestion asks for the edges of one viewer.
type EdgeQuestion struct {
	Stream string     `json:"stream"` // as by [Stream.Short]
	Client netip.Addr `json:"client"`

	// Listener is set for a redirect. That viewer has no second try, so the edge must have this listener, and
	// room that is not promised to others.
	Listener string `json:"listener,omitempty"`
	// TLS means that the viewer has asked by HTTPS. Edges without it come last, and get no redirect.
	TLS bool `json:"tls,omitempty"`
}

// The states of an edge. Only one that is up gets viewers.
const (
	EdgeUp        = "up"
	EdgeFull      = "full"
	EdgeStopping  = "stopping"
	EdgeNotReady  = "not-ready"
	EdgeSilent    = "silent"
	EdgeDraining  = "draining"
	EdgeUnreached = "unreached" // the viewers that are sent there do not arrive
	EdgeAbsent    = "absent"    // it has a stored token, and does not run
)

// EdgeLoad describes an edge to the operator.
type EdgeLoad struct {
	EdgeUsage

	Name     string  `json:"name"`              // the edge's name
	Host     string  `json:"host"`              // where viewers reach it; empty: none is sent there
	Region   string  `json:"region"`            // the edge's region; empty: none
	State    string  `json:"state"`             // up, full, stopping, not-ready, silent, draining, unreached or absent
	Streams  int     `json:"streams"`           // the number of streams that it pulls
	Fullness float64 `json:"fullness"`          // used share of the tightest resource; 1 is full
	Tightest string  `json:"tightest"`          // sessions or bandwidth; empty without a limit
	Problem  string  `json:"problem,omitempty"` // why it is not ready, or unreached
}

// EdgeChoice explains where a viewer would be sent.
type EdgeChoice struct {
	Stream  string       `json:"stream"`  // [vhost/]app/name
	Region  string       `json:"region"`  // the viewer's region; empty: none
	Guarded bool         `json:"guarded"` // the stream is guarded, so the ranking ignores which edges pull it
	Edges   []RankedEdge `json:"edges"`   // the edges, the best first
}

// RankedEdge is one edge of an [EdgeChoice].
type RankedEdge struct {
	EdgeLoad

	Rank int    `json:"rank"` // 1 is the best; 0: the viewer is not told of this edge
	Why  string `json:"why"`  // the reason for the rank, for people
}
