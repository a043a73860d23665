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
	Stream  string    `json:"stream"`
	Display string    `json:"display"`
	Verdict Verdict   `json:"verdict"`
	Trouble bool      `json:"trouble"`
	Since   time.Time `json:"since,omitzero"` // of the verdict
	// Text gives the verdict, its evidence and the next step, for people. A list has it only for trouble.
	Text string `json:"text,omitempty"`

	Peer     string          `json:"peer,omitempty"`     // where the stream comes in
	Protocol string          `json:"protocol,omitempty"` // how: rtmp, srt, whip, or pull at an edge
	Media    mediaview.Media `json:"media"`
	BitRate  int64           `json:"bit_rate"` // bits a second, over the last 10 s
	Viewers  int             `json:"viewers"`
	Behind   int             `json:"behind"` // viewers that do not keep up
}

// Gaps names the peers that an answer lacks.
type Gaps struct {
	Silent   []string `json:"silent"`   // did not answer
	Outdated []string `json:"outdated"` // run a release that does not measure health
}

// Filter selects the streams of a [List].
type Filter struct {
	Prefix  string // see lb.Stream.HasPrefix
	Trouble bool   // only those in trouble
}

// List is the live streams: those in trouble first, then by name.
type List struct {
	Gaps

	Streams []Summary       `json:"streams"`
	Total   int             `json:"total"`  // streams that match, whether on this page or not
	Counts  map[Verdict]int `json:"counts"` // streams by verdict, whatever the filter for trouble

	// Clients is about all streams, whatever the filters. It is nil from an older release.
	Clients *apiview.Clients `json:"clients,omitempty"`
}

// Report is all that is known about one stream.
type Report struct {
	Summary
	Gaps

	Live    bool     `json:"live"` // false: the stream has ended, and only its history is left
	Advice  []Advice `json:"advice"`
	Encoder *Leg     `json:"encoder,omitempty"` // from the encoder to the peer; at an edge, from its upstream
	Origin  *Leg     `json:"origin,omitempty"`  // from the peer to the origin
	Peers   []Peer   `json:"peers"`             // with sessions of the stream

	Audience     []Audience `json:"audience"`
	WorstViewers []Viewer   `json:"worst_viewers"` // a few, the furthest behind first
	History      History    `json:"history"`
}

// Advice names a setting that harms viewers although the stream arrives well.
type Advice struct {
	Code string `json:"code"` // stable
	Text string `json:"text"`
}

// Leg describes one connection of the route. A nil field is unknown, as when encryption hides it.
type Leg struct {
	Name string `json:"name"` // the encoder's address, or the origin's name

	Pauses         *int     `json:"pauses,omitempty"`           // in the last minute
	LongestPauseMS *int64   `json:"longest_pause_ms,omitempty"` // in the last minute
	Speed          *float64 `json:"speed,omitempty"`            // media time by wall time, over the last 10 s; 1 is right
	LagMS          *int64   `json:"lag_ms,omitempty"`           // how much later than at its best media arrives
	RoundTripMS    *float64 `json:"round_trip_ms,omitempty"`
	Loss           *float64 `json:"loss,omitempty"`          // share of packets lost, out of order or sent again, from 0 to 1
	BacklogBytes   *int64   `json:"backlog_bytes,omitempty"` // waiting at the peer
}

// Peer is the state of a peer that carries a stream.
type Peer struct {
	Name       string `json:"name"`
	DelayMS    int64  `json:"delay_ms"` // the most that its timer was late in the last 10 s
	Overloaded bool   `json:"overloaded"`
	Upstream   *Leg   `json:"upstream,omitempty"` // of an edge's pull, unless that is the report's Encoder
}

// Audience counts the viewers of one protocol at one peer.
type Audience struct {
	Peer     string `json:"peer"`
	Protocol string `json:"protocol"`
	Viewers  int    `json:"viewers"`
	Behind   int    `json:"behind"`
}

// Viewer is one viewer and its leg.
type Viewer struct {
	Leg

	ID       string `json:"id"` // of its session
	Peer     string `json:"peer"`
	Protocol string `json:"protocol"`
	Behind   bool   `json:"behind"` // it does not keep up; LagMS says by how much
	BitRate  int64  `json:"bit_rate"`
}

// History is up to five minutes of a stream.
type History struct {
	Step   float64   `json:"step"` // seconds
	End    time.Time `json:"end"`  // of the last point
	Points []Point   `json:"points"`
}

// Point is one step of a [History]. Rates are means, and the other figures are the step's worst.
type Point struct {
	Verdict   Verdict  `json:"verdict"` // unmeasured while there was no publisher
	BitRate   int64    `json:"bit_rate"`
	FrameRate *float64 `json:"frame_rate,omitempty"` // pictures that arrived

	Pauses      int      `json:"pauses"`
	PauseMS     int64    `json:"pause_ms"`
	LagMS       int64    `json:"lag_ms"`
	RoundTripMS *float64 `json:"round_trip_ms,omitempty"` // to the encoder
	Loss        *float64 `json:"loss,omitempty"`          // from the encoder

	OriginBacklogMS int64 `json:"origin_backlog_ms"`
	PeerDelayMS     int64 `json:"peer_delay_ms"`
	Behind          int   `json:"behind"` // viewers
}
