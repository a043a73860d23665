package identify

import (
	"fmt"
	"strings"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/kind"
)

// A client that reached SRS's vhost for HTTP-TS by itself could get the end of an earlier show there. If it names that
// vhost in its query, SRS also pulls the stream from itself in a loop, and all viewers of that vhost get the loop.

var errTSHost = fmt.Errorf("%w: the vhost %s is only for srsx itself; leave it out", proxy.ErrStreamName, kind.SRSHostForTS)

// namesTSHost reports whether SRS may take that vhost from a request. Any parameter counts, whatever its key.
func (t *Target) namesTSHost() bool {
	if isTSHost(t.Host) {
		return true
	}

	_, inApp, _ := strings.Cut(t.Written.App, urltext.DottedVHost)
	_, inName, _ := strings.Cut(t.Written.Name, urltext.DottedVHost)

	for _, text := range [...]string{t.Query, inApp, inName} {
		text = strings.ReplaceAll(Unescape(text), "...", "=")

		for field := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(fieldEnds, r) }) {
			if isTSHost(field) {
				return true
			}
		}
	}

	return false
}

// isTSHost reads a host as SRS does. That removes slashes and white space, or takes a slash for the start of the name.
func isTSHost(text string) bool {
	missing := kind.SRSHostForTS

	for i := range len(text) {
		switch c := text[i]; {
		case missing == "" && (c == '/' || c == ':'):
			return true
		case c == '/' || c == '+' || c <= ' ':
			continue
		case missing == "" || c != missing[0]:
			return false
		}

		missing = missing[1:]
	}

	return missing == ""
}
