package live

import (
	"crypto/sha1"
	"encoding/base64"
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"

	"srsx/proxy"
	"srsx/proxy/transport/http1"
)

const webSocketVersion = "13"

var (
	errWebSocket        = proxy.Refusal{Status: http.StatusBadRequest, Reason: "malformed request for a WebSocket"}
	errWebSocketVersion = proxy.Refusal{Status: http.StatusUpgradeRequired, Reason: "only version 13 of WebSocket is served here"}
)

func isWebSocket(r *http.Request) bool {
	return httpguts.HeaderValuesContainsToken(r.Header["Upgrade"], "websocket")
}

// refuseBadHandshake answers a request that is no valid handshake (RFC 6455 sections 4.2.1 and 4.4),
// and reports whether it has.
func refuseBadHandshake(w *http1.Writer, r *http.Request) bool {
	const keySize = 16 // bytes
	keys := r.Header.Values("Sec-WebSocket-Key")
	key, err := base64.StdEncoding.DecodeString(strings.Join(keys, ","))
	hasKey := err == nil && len(key) == keySize
	isUpgrade := r.Method == http.MethodGet && r.ProtoAtLeast(1, 1) && httpguts.HeaderValuesContainsToken(r.Header["Connection"], "upgrade")
	switch {
	case !isUpgrade || !hasKey:
		w.RefuseAndLog(errWebSocket)
	case r.Header.Get("Sec-WebSocket-Version") != webSocketVersion:
		w.RefuseAndLog(errWebSocketVersion)
		w.Header.Add("Sec-WebSocket-Version", webSocketVersion)
		w.Header.Add("Upgrade", "websocket")
	default:
		return false
	}
	return true
}

// acceptWebSocket returns the response to a valid handshake (RFC 6455 section 4.2.2).
func acceptWebSocket(r *http.Request) []byte {
	const guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	accept := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + guid))
	head := "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n" +
		"Sec-WebSocket-Accept: " + base64.StdEncoding.EncodeToString(accept[:]) + "\r\n"

	if name := subprotocolOf(r.Header); name != "" {
		head += "Sec-WebSocket-Protocol: " + name + "\r\n"
	}
	return []byte(head + "\r\n")
}

// subprotocolOf returns the first valid subprotocol that a player offers, or "". The media is the same
// for all, but a browser closes the connection unless the response names one of its offers.
func subprotocolOf(h http.Header) string {
	offers := strings.Join(h.Values("Sec-WebSocket-Protocol"), ",")
	for offer := range strings.SplitSeq(offers, ",") {
		if name := strings.TrimSpace(offer); httpguts.ValidHeaderFieldName(name) { // both are tokens (RFC 9110 section 5.6.2)
			return name
		}
	}
	return ""
}
