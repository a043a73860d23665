package live

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/gobwas/ws"

	"srsx/proxy/edge"
)

// closeTryAgain is a status code from IANA's registry, beyond those of RFC 6455 section 7.4.1.
const closeTryAgain ws.StatusCode = 1013

var (
	errClosed = errors.New("client has closed the WebSocket")
	errFrame  = errors.New("client has sent a malformed WebSocket frame")
)

// closeError is an end that the client has caused, with the status code that answers it.
type closeError struct {
	error
	code ws.StatusCode
}

func (e closeError) Unwrap() error { return e.error }

// frameReader answers the control frames of one client, and discards its messages unread.
type frameReader struct {
	partial []byte   // the beginning of a header or of a control frame
	discard int64    // bytes that are left of a data frame
	state   ws.State // whether a message awaits its final frame
}

// receive takes the client's next bytes and returns the pongs to send. Its error is a [closeError].
func (r *frameReader) receive(b []byte) (pongs []byte, err error) {
	input := bytes.NewBuffer(append(r.partial, b...))
	scratch := make([]byte, ws.MaxHeaderSize)

	for {
		skipped := min(r.discard, int64(input.Len()))
		r.discard -= skipped
		input.Next(int(skipped))

		frame := input.Bytes()
		h, readErr := ws.ReadHeaderBuffer(input, scratch)
		if errors.Is(readErr, ws.ErrHeaderLengthMSB) || r.breaksRules(h, frame) {
			return nil, closeError{errFrame, ws.StatusProtocolError}
		}

		lacksPayload := h.OpCode.IsControl() && int64(input.Len()) < h.Length
		if readErr != nil || lacksPayload {
			r.partial = append([]byte(nil), frame...)
			return pongs, nil //nolint:nilerr // the rest of the header is still to come
		}

		r.discard = h.Length
		switch {
		case h.OpCode == ws.OpClose:
			return nil, answerClose(unmask(h, input.Bytes()))
		case h.OpCode == ws.OpPing:
			pongs = edge.AppendFrameHeader(pongs, byte(ws.OpPong), int(h.Length))
			pongs = append(pongs, unmask(h, input.Bytes())...)
		case h.OpCode.IsData() && h.Fin:
			r.state = r.state.Clear(ws.StateFragmented)
		case h.OpCode.IsData():
			r.state = r.state.Set(ws.StateFragmented)
		}
	}
}

// breaksRules checks a header as soon as two bytes of its frame have come (RFC 6455 sections 5.2, 5.4 and 5.5).
func (r *frameReader) breaksRules(h ws.Header, frame []byte) bool {
	if len(frame) < ws.MinHeaderSize {
		return false
	}

	h.Length = int64(frame[1] & 0x7f) // a control frame must not announce an extended length
	return ws.CheckHeader(h, r.state.Set(ws.StateServerSide)) != nil
}

// unmask returns the payload at the start of b.
func unmask(h ws.Header, b []byte) []byte {
	ws.Cipher(b[:h.Length], h.Mask, 0)
	return b[:h.Length]
}

// answerClose echoes the status code of a valid close frame (RFC 6455 section 5.5.1).
func answerClose(payload []byte) closeError {
	switch len(payload) {
	case 0:
		return closeError{errClosed, ws.StatusNormalClosure}
	case 1:
		return closeError{errFrame, ws.StatusProtocolError}
	}
	code := ws.StatusCode(binary.BigEndian.Uint16(payload))
	isReserved := code >= 1004 && code <= 1006
	isStandard := code >= ws.StatusNormalClosure && code <= 1014 && !isReserved
	isPrivate := code >= 3000 && code <= 4999
	switch {
	case !isStandard && !isPrivate:
		return closeError{errFrame, ws.StatusProtocolError}
	case !utf8.Valid(payload[2:]):
		return closeError{errFrame, ws.StatusInvalidFramePayloadData}
	default:
		return closeError{errClosed, code}
	}
}

// closeFrame returns the frame that ends a stream. Its code says whether to retry.
func closeFrame(reason error) []byte {
	code := closeTryAgain
	if byClient, ok := errors.AsType[closeError](reason); ok {
		code = byClient.code
	} else if errors.Is(reason, io.EOF) {
		code = ws.StatusGoingAway
	}
	return binary.BigEndian.AppendUint16(edge.AppendFrameHeader(nil, byte(ws.OpClose), 2), uint16(code))
}
