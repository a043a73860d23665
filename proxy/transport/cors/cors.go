// Package cors lets a peer repeat the CORS policy of its origins (Fetch standard, section 3.3).
//
// A response from an origin carries its own CORS headers. But the peer writes many responses itself:
// preflights, refusals, shared streams and cached files. For these, each port asks an origin what it
// would send to that site, and keeps the answer in a [Cache]. A "site" is the value of a request's
// Origin header, and an "origin" is a media server.
package cors

import "strings"

// The names of the headers.
const (
	AllowOrigin      = "Access-Control-Allow-Origin"
	AllowCredentials = "Access-Control-Allow-Credentials"
	AllowMethods     = "Access-Control-Allow-Methods"
	AllowHeaders     = "Access-Control-Allow-Headers"
	ExposeHeaders    = "Access-Control-Expose-Headers"
	MaxAge           = "Access-Control-Max-Age"
	RequestMethod    = "Access-Control-Request-Method"
	RequestHeaders   = "Access-Control-Request-Headers"
)

// OneDay is the value of [MaxAge] in the peer's own answers to preflights.
const OneDay = "86400"

// IsHeader reports whether a canonical header name belongs to the CORS protocol.
func IsHeader(name string) bool { return strings.HasPrefix(name, "Access-Control-") }
