package fsm

import (
	"fmt"
	"slices"
	"strings"
)

// Protocol is one kind of port. A peer has a listener for it, and an origin has endpoints. A stream is placed
// only on an origin that serves the protocol of its client.
type Protocol uint8

// The numbers travel between peers, so a new protocol goes last.
const (
	RTMP Protocol = iota
	HTTP          // HTTP-FLV, HTTP-TS and HLS
	API           // WHIP, WHEP and the older JSON calls
	SRT
	RTC // the media of WebRTC
	RTSP

	ProtocolCount = iota
)

// Trait is a property of a protocol. Shared code asks for traits, and lists no protocols. Combine them with |.
type Trait uint8

// Each protocol has either OverTCP or OverUDP.
const (
	OverTCP      Trait = 1 << iota // its listener takes several addresses, TLS and a PROXY header
	OverUDP                        // its endpoints start with udp:// or tcp://
	SpeaksHTTP                     // browsers call it, and follow redirects
	HasURL                         // clients call it by an address that names a stream
	CarriesMedia                   // streams are placed for it
	IsStandard                     // its listener is on by default, and users expect it of an origin
)

type protocolRow struct {
	name   string // of its flag, and of its key in heartbeats and in an origin's entry
	scheme string // of its URLs without TLS
	traits Trait
}

//nolint:gochecknoglobals // a constant
var protocolTable = [ProtocolCount]protocolRow{
	RTMP: {"rtmp", "rtmp", OverTCP | HasURL | CarriesMedia | IsStandard},
	HTTP: {"http", "http", OverTCP | HasURL | CarriesMedia | IsStandard | SpeaksHTTP},
	API:  {"api", "http", OverTCP | HasURL | IsStandard | SpeaksHTTP},
	SRT:  {"srt", "srt", OverUDP | HasURL | CarriesMedia | IsStandard},
	RTC:  {"rtc", "", OverUDP | CarriesMedia | IsStandard},
	RTSP: {"rtsp", "rtsp", OverTCP | HasURL | CarriesMedia},
}

// Endpoints lists the full addresses at which an origin serves each protocol: host:port, or with [OverUDP]
// udp://host:port or tcp://host:port. The first of each list is used.
type Endpoints struct {
	RTMP []string `json:"rtmp,omitempty"` // host:port for RTMP; the first is used
	HTTP []string `json:"http,omitempty"` // host:port for HLS, HTTP-FLV and HTTP-TS; the first is used
	API  []string `json:"api,omitempty"`  // host:port for WHIP, WHEP and the origin's own API
	SRT  []string `json:"srt,omitempty"`  // udp://host:port for SRT; the first is used
	RTC  []string `json:"rtc,omitempty"`  // udp://host:port or tcp://host:port for the media of WebRTC
	RTSP []string `json:"rtsp,omitempty"` // host:port for RTSP; the first is used
}

func (e *Endpoints) fields() [ProtocolCount]*[]string {
	return [...]*[]string{RTMP: &e.RTMP, HTTP: &e.HTTP, API: &e.API, SRT: &e.SRT, RTC: &e.RTC, RTSP: &e.RTSP}
}

// row is empty for a protocol of a later release.
func (p Protocol) row() protocolRow {
	if p >= ProtocolCount {
		return protocolRow{}
	}

	return protocolTable[p]
}

// String returns the protocol's name in a heartbeat, which is also the flag of its listener.
func (p Protocol) String() string {
	if p >= ProtocolCount {
		return fmt.Sprintf("protocol(%d)", uint8(p))
	}

	return p.row().name
}

// Scheme returns the scheme of the protocol's URLs without TLS, or "" if it has none.
func (p Protocol) Scheme() string { return p.row().scheme }

// Has reports whether the protocol has all of the traits.
func (p Protocol) Has(traits Trait) bool { return p.row().traits&traits == traits }

// ParseProtocol is the inverse of [Protocol.String]. For any other name, the protocol has no traits.
func ParseProtocol(name string) (p Protocol, found bool) {
	at := slices.IndexFunc(protocolTable[:], func(row protocolRow) bool { return row.name == name })
	if at < 0 {
		return ProtocolCount, false
	}

	return Protocol(at), true
}

// AnyTrait selects every protocol.
const AnyTrait Trait = 0

// Protocols returns those that have all of the traits, in the order of their numbers.
func (t Trait) Protocols() (list []Protocol) {
	for p := range Protocol(ProtocolCount) {
		if p.Has(t) {
			list = append(list, p)
		}
	}

	return list
}

// Names returns the names of [Trait.Protocols].
func (t Trait) Names() (names []string) {
	for _, p := range t.Protocols() {
		names = append(names, p.String())
	}

	return names
}

// List returns the names for a sentence, such as "rtmp, http or api".
func (t Trait) List(conjunction string) string {
	names := t.Names()
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}

	return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
}

// Includes reports whether a name is among [Trait.Names].
func (t Trait) Includes(name string) bool {
	p, found := ParseProtocol(name)

	return found && p.Has(t)
}

// Protocols is a set with one bit for each [Protocol].
type Protocols uint8

const _ Protocols = 1 << (ProtocolCount - 1) // a ninth protocol needs a wider set

// With returns the set with a further protocol.
func (set Protocols) With(p Protocol) Protocols { return set | 1<<p }
