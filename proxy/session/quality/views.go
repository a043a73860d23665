package quality

import "srsx/proxy/session/quality/healthview"

// The answers of a [Monitor].
//
//nolint:revive // documented in healthview
type (
	Verdict  = healthview.Verdict
	Summary  = healthview.Summary
	Gaps     = healthview.Gaps
	Filter   = healthview.Filter
	List     = healthview.List
	Report   = healthview.Report
	Advice   = healthview.Advice
	Leg      = healthview.Leg
	Peer     = healthview.Peer
	Audience = healthview.Audience
	Viewer   = healthview.Viewer
	History  = healthview.History
	Point    = healthview.Point
)

// The verdicts; see package healthview.
const (
	OK             = healthview.OK
	EncoderStalls  = healthview.EncoderStalls
	EncoderNetwork = healthview.EncoderNetwork
	OriginSlow     = healthview.OriginSlow
	PeerOverloaded = healthview.PeerOverloaded
	ViewersSlow    = healthview.ViewersSlow
	CannotTell     = healthview.CannotTell
	Unmeasured     = healthview.Unmeasured
)
