package proxy

import "srsx/lb"

// Spelling says which streams an origin may take a request for. Package identify fills it, and
// the access rules and hooks decide on all of it. The zero value means only [Request.Stream].
// See docs/reference/security.md, "One request, two readings".
type Spelling struct {
	// Written is the stream as the client wrote it, with escapes and an extension such as .flv.
	Written lb.Stream
	// Aliases are other streams that the request may reach. Each needs a permission of its own.
	Aliases []lb.Stream
	// Forms are names that some origins derive from the written one, such as cam for cam.x. Most
	// are no stream, so a permission that was given for exactly the written name may cover them.
	Forms []lb.Stream
	// Unlisted are the host names in the request that the section vhosts does not list.
	Unlisted []string
	// Unclear, if not nil, says why the request has no plain form. It may then mean any stream.
	Unclear error
}

// AsWritten returns the stream as the client wrote it.
func (r Request) AsWritten() lb.Stream {
	if r.Written.IsZero() {
		return r.Stream
	}
	return r.Written
}
