// Package healthview is what package quality tells about the health of streams, to the system API and its Go client.
package healthview

import (
	"time"

	"srsx/proxy/apiview"
	"srsx/proxy/media/mediaview"
)

// Verdict says which part of a stream's route is at fault. The codes are stable.
type Verdict string

// The verdicts.
const (
	OK             Verdict = "ok"
	EncoderStalls  Verdict = "encoder-stalls"
	EncoderNetwork Verdict = "encoder-network"
	OriginSlow     Verdict = "origin-slow"
	PeerOverloaded Verdict = "peer-overloaded"
	ViewersSlow    Verdict = "viewers-slow"
	// CannotTell means that the stream stutters, but the evidence does not decide why.
	CannotTell Verdict = "cannot-tell"
	// Unmeasured means that no peer measures the stream's source, and that its viewers keep up.
	Unmeasured Verdict = "unmeasured"
)

// IsTrouble reports whether viewers are likely to suffer.
func (v Verdict) IsTrouble() bool { return v != OK && v != Unmeasured && v != "" }

// Summary is the health of one stream in the whole cluster.
type Summary struct {
	Stream  string    `json:"stream"`         // vhost/app/name, with percent escapes
	Display string    `json:"display"`        // the stream's name for people, without the default vhost
	Verdict Verdict   `json:"verdict"`        // ok, unmeasured, cannot-tell, or the part at fault, such as encoder-stalls
	Trouble bool      `json:"trouble"`        // viewers are likely to suffer
	Since   time.Time `json:"since,omitzero"` // when the verdict began
	// Text gives the verdict, its evidence and the next step, for people. A list has it only for trouble.
	Text string `json:"text,omitempty"`

	Peer     string          `json:"peer,omitempty"`     // the peer at which the stream comes in
	Protocol string          `json:"protocol,omitempty"` // how it comes in, such as rtmp, srt, whip, or pull at an edge
	Media    mediaview.Media `json:"media"`              // what the stream carries
	BitRate  int64           `json:"bit_rate"`           // bits a second, over the last 10 s
	Viewers  int             `json:"viewers"`            // the number of viewers at all peers
	Behind   int             `json:"behind"`             // the number of viewers that do not keep up
}

// Gaps names the peers that an answer lacks.
type Gaps struct {
	Silent   []string `json:"silent"`   // the peers that did not answer
	Outdated []string `json:"outdated"` // always empty
}

// Filter selects the streams of a [List].
type Filter struct {
	Prefix  string // see lb.Stream.HasPrefix
	Trouble bool   // only those in trouble
}

// List is the live streams: those in trouble first, then by name.
type List struct {
	Gaps

	Streams []Summary       `json:"streams"` // the streams on this page: those in trouble first, then by name
	Total   int             `json:"total"`   // the number of streams that match, on all pages
	Counts  map[Verdict]int `json:"counts"`  // the number of streams by verdict, whatever the filter for trouble

	Clients *apiview.Clients `json:"clients,omitempty"` // how the clients of all streams fare, whatever the filters
}

// Report is all that is known about one stream.
type Report struct {
	Summary
	Gaps

	Live    bool     `json:"live"`              // false: the stream has ended, and only its history is left
	Advice  []Advice `json:"advice"`            // settings that harm viewers although the stream arrives well
	Encoder *Leg     `json:"encoder,omitempty"` // the connection from the encoder to the peer; at an edge, from its upstream
	Origin  *Leg     `json:"origin,omitempty"`  // the connection from the peer to the origin
	Peers   []Peer   `json:"peers"`             // the peers with sessions of the stream

	Audience     []Audience `json:"audience"`      // the viewers, counted by peer and protocol
	WorstViewers []Viewer   `json:"worst_viewers"` // a few viewers, the furthest behind first
	History      History    `json:"history"`       // up to five minutes of the past
}

// Advice names a setting that harms viewers although the stream arrives well.
type Advice struct {
	Code string `json:"code"` // key-frame-interval, b-frames, still-picture or faster-than-real-time; the codes are stable
	Text string `json:"text"` // the harm and what to change, for people
}

// Leg describes one connection of the route. A nil field is unknown, as when encryption hides it.
type Leg struct {
	Name string `json:"name"` // the client's address, or the origin's name

	Pauses         *int     `json:"pauses,omitempty"`           // the number of pauses of the media in the last minute
	LongestPauseMS *int64   `json:"longest_pause_ms,omitempty"` // the longest pause in the last minute, in milliseconds
	Speed          *float64 `json:"speed,omitempty"`            // media time by wall time, over the last 10 s; 1 is right
	LagMS          *int64   `json:"lag_ms,omitempty"`           // how much later than at its best media arrives, in milliseconds
	RoundTripMS    *float64 `json:"round_trip_ms,omitempty"`    // the round trip of the connection, in milliseconds
	Loss           *float64 `json:"loss,omitempty"`             // share of packets lost, out of order or sent again, from 0 to 1
	BacklogBytes   *int64   `json:"backlog_bytes,omitempty"`    // bytes that wait at the peer
}

// Peer is the state of a peer that carries a stream.
type Peer struct {
	Name       string `json:"name"`               // the peer's name
	DelayMS    int64  `json:"delay_ms"`           // the most that its timer was late in the last 10 s, in milliseconds
	Overloaded bool   `json:"overloaded"`         // its own verdict on the stream is peer-overloaded
	Upstream   *Leg   `json:"upstream,omitempty"` // the connection of an edge's pull, unless the report has that as its encoder
}

// Audience counts the viewers of one protocol at one peer.
type Audience struct {
	Peer     string `json:"peer"`     // the peer's name
	Protocol string `json:"protocol"` // how they play, such as rtmp, hls or whep
	Viewers  int    `json:"viewers"`  // the number of these viewers
	Behind   int    `json:"behind"`   // how many of them do not keep up
}

// Viewer is one viewer and its leg.
type Viewer struct {
	Leg

	ID       string `json:"id"`       // the id of its session
	Peer     string `json:"peer"`     // the peer that serves it
	Protocol string `json:"protocol"` // how it plays, such as rtmp, hls or whep
	Behind   bool   `json:"behind"`   // it does not keep up; LagMS says by how much
	BitRate  int64  `json:"bit_rate"` // what it gets, in bits a second
}

// History is up to five minutes of a stream.
type History struct {
	Step   float64   `json:"step"`   // the seconds that each point covers
	End    time.Time `json:"end"`    // the end of the last point
	Points []Point   `json:"points"` // the points, oldest first
}

// Point is one step of a [History]. Rates are means, and the other figures are the step's worst.
type Point struct {
	Verdict   Verdict  `json:"verdict"`              // the step's worst verdict; unmeasured while there was no publisher
	BitRate   int64    `json:"bit_rate"`             // the mean, in bits a second
	FrameRate *float64 `json:"frame_rate,omitempty"` // the mean of the pictures that arrived in a second

	Pauses      int      `json:"pauses"`                  // the number of pauses of the encoder's media
	PauseMS     int64    `json:"pause_ms"`                // the longest pause, in milliseconds
	LagMS       int64    `json:"lag_ms"`                  // the most that the encoder's media was late, in milliseconds
	RoundTripMS *float64 `json:"round_trip_ms,omitempty"` // the longest round trip to the encoder, in milliseconds
	Loss        *float64 `json:"loss,omitempty"`          // the worst loss of packets from the encoder, from 0 to 1

	OriginBacklogMS int64 `json:"origin_backlog_ms"` // the longest that media waited for the origin, in milliseconds
	PeerDelayMS     int64 `json:"peer_delay_ms"`     // the most that a peer's timer was late, in milliseconds
	Behind          int   `json:"behind"`            // the most viewers that did not keep up
}
