package uplink

import (
	"net/http"

	"srsx/proxy"
)

// Refusals of clients whose keys or media would be readable on an encrypted link.
var (
	ErrSRT = proxy.Refusal{
		Status: http.StatusNotImplemented,
		Reason: "SRT cannot cross the encrypted link to upstream: its stream id would be readable",
	}
	ErrPlainWebRTC = proxy.Refusal{
		Status: http.StatusForbidden,
		Reason: "WebRTC with encrypt=false or dtls=false cannot cross the encrypted link to upstream",
	}
)
