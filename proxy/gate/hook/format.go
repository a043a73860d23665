package hook

import "slices"

// Format is a way to write calls and to read answers. Its value is that of the setting.
type Format string

// The formats. All but the first follow another program, so that a hook which was written for it needs no change.
const (
	Own      Format = "srsx"      // the fields of SRS, alike for all protocols
	OldSRS   Format = "old-srs"   // before 7.0.176 and 8.0.61: an HLS viewer's stream is cam.m3u8
	SRS      Format = "srs"       // later versions of SRS 7
	SRS8     Format = "srs-8"     // param always starts with a question mark
	SRSProxy Format = "srs-proxy" // SRS's own proxy, which also follows redirects
	MediaMTX Format = "mediamtx"  // its authMethod http, which has other fields, follows redirects, and hears of no end
)

// Formats returns all of them.
func Formats() []Format { return []Format{Own, OldSRS, SRS, SRS8, SRSProxy, MediaMTX} }

// isOfSRS reports whether the format is that of some version of the server SRS.
func (f Format) isOfSRS() bool { return slices.Contains([]Format{OldSRS, SRS, SRS8}, f) }
