package lb

import "strings"

// TLSMark follows the port of an endpoint that asks for TLS. It is stored in the log: do not change it.
const TLSMark = "+tls"

// IsEncrypted reports whether nothing readable may travel to an origin. Its RTMP, HTTP and API
// endpoints all have TLS then. It stays encrypted until it is removed.
func IsEncrypted(o Origin) bool {
	return len(o.Endpoints.RTMP) > 0 && strings.Contains(o.Endpoints.RTMP[0], TLSMark)
}
