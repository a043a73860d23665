package live

import (
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"srsx/proxy"
	"srsx/proxy/edge"
)

// The opcodes of frames (RFC 6455 section 5.2).
const (
	opClose = 8
	opPing  = 9
	opPong  = 10
)

var errWebSocket = proxy.Refusal{Status: http.StatusBadRequest, Reason: "malformed request for a WebSocket"}

func isWebSocket(r *http.Request) bool {
	return slices.ContainsFunc(r.Header.Values("Upgrade"), func(v string) bool { return strings.EqualFold(v, "websocket") })
}

// acceptWebSocket returns the handshake response (RFC 6455 section 4.2).
func acceptWebSocket(r *http.Request) ([]byte, error) {
	const guid = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
	key := r.Header.Get("Sec-WebSocket-Key")
	if r.Method != http.MethodGet || !r.ProtoAtLeast(1, 1) || key == "" || r.Header.Get("Sec-WebSocket-Version") != "13" {
		return nil, errWebSocket
	}
	accept := sha1.Sum([]byte(key + guid))
	return []byte("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: " +
		base64.StdEncoding.EncodeToString(accept[:]) + "\r\n\r\n"), nil
}

var errClosed = errors.New("client has closed the WebSocket")

// frameReader answers the pings of one client.
type frameReader struct{ partial []byte } // the beginning of a frame

// receive takes the client's next bytes and returns the pongs to send. It accepts only short,
// masked frames (RFC 6455 section 5.2), and returns errClosed for a close frame.
func (r *frameReader) receive(b []byte) (pongs []byte, err error) {
	const (
		head       = 2 + 4 // bytes: flags, opcode and length; mask
		maxPayload = 125   // bytes, of a control frame
	)
	b = append(r.partial, b...)
	for len(b) >= head {
		size := int(b[1] & 0x7f)
		if b[1]&0x80 == 0 || size > maxPayload {
			return nil, errWebSocket
		}
		if len(b) < head+size {
			break
		}
		mask := b[2:head]
		payload := b[head : head+size]
		for i := range payload {
			payload[i] ^= mask[i%len(mask)]
		}
		switch b[0] & 0x0f {
		case opClose:
			return nil, errClosed
		case opPing:
			pongs = append(edge.AppendFrameHeader(pongs, opPong, size), payload...)
		}
		b = b[head+size:]
	}
	r.partial = append([]byte(nil), b...)
	return pongs, nil
}

// closeFrame returns the frame that ends a stream. Its code says whether to retry.
func closeFrame(reason error) []byte {
	const goingAway, tryAgain = 1001, 1013
	code := uint16(goingAway)
	if !errors.Is(reason, io.EOF) && !errors.Is(reason, errClosed) {
		code = tryAgain
	}
	return binary.BigEndian.AppendUint16(edge.AppendFrameHeader(nil, opClose, 2), code)
}
