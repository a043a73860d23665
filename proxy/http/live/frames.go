package live

import (
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf8"

	"srsx/proxy/edge"
)

// The opcodes of WebSocket frames (RFC 6455 section 5.2).
const (
	opContinuation = 0
	opText         = 1
	opBinary       = 2
	opClose        = 8
	opPing         = 9
	opPong         = 10
)

// Status codes of a close frame (RFC 6455 section 7.4.1, and IANA's registry).
const (
	closeNormal        = 1000
	closeGoingAway     = 1001
	closeProtocolError = 1002
	closeInvalidText   = 1007
	closeTryAgain      = 1013
)

var (
	errClosed = errors.New("client has closed the WebSocket")
	errFrame  = errors.New("client has sent a malformed WebSocket frame")
)

// closeError is an end that the client has caused, with the status code that answers it.
type closeError struct {
	error
	code uint16
}

func (e closeError) Unwrap() error { return e.error }

// frameHeader is what precedes the payload of a client's frame.
type frameHeader struct {
	opcode byte
	final  bool
	length uint64 // of the payload, in bytes
	size   int    // of the header, which ends with the mask; 0: it is incomplete
}

const maskSize = 4 // bytes

func (h frameHeader) isControl() bool { return h.opcode >= opClose }

// parseFrameHeader returns false as soon as the bytes break RFC 6455 section 5.2 or 5.5.
func parseFrameHeader(b []byte) (h frameHeader, ok bool) {
	const (
		finalBit, reservedBits, maskBit = 0x80, 0x70, 0x80
		length16, length64              = 126, 127
	)
	if len(b) < 2 {
		return h, true
	}
	h = frameHeader{opcode: b[0] & 0x0f, final: b[0]&finalBit != 0, length: uint64(b[1] &^ maskBit)}
	isData := h.opcode <= opBinary
	isControl := h.isControl() && h.opcode <= opPong && h.final && h.length < length16
	if b[0]&reservedBits != 0 || b[1]&maskBit == 0 || (!isData && !isControl) {
		return h, false
	}
	switch {
	case h.length == length16 && len(b) >= 4+maskSize:
		h.length = uint64(binary.BigEndian.Uint16(b[2:]))
		h.size = 4 + maskSize
	case h.length == length64 && len(b) >= 10+maskSize:
		h.length = binary.BigEndian.Uint64(b[2:])
		h.size = 10 + maskSize
	case h.length < length16 && len(b) >= 2+maskSize:
		h.size = 2 + maskSize
	}
	return h, h.length < 1<<63
}

// frameReader answers the control frames of one client, and discards its messages unread.
type frameReader struct {
	partial    []byte // the beginning of a header or of a control frame
	discard    uint64 // bytes that are left of a data frame
	fragmented bool   // a message awaits its final frame
}

// receive takes the client's next bytes and returns the pongs to send. Its error is a [closeError].
func (r *frameReader) receive(b []byte) (pongs []byte, err error) {
	b = append(r.partial, b...)
	for {
		skipped := min(r.discard, uint64(len(b)))
		r.discard -= skipped
		b = b[skipped:]
		h, ok := parseFrameHeader(b)
		isOutOfOrder := h.size > 0 && !h.isControl() && r.fragmented != (h.opcode == opContinuation)
		if !ok || isOutOfOrder {
			return nil, closeError{errFrame, closeProtocolError}
		}
		isIncomplete := h.isControl() && uint64(len(b)-h.size) < h.length
		if h.size == 0 || isIncomplete {
			r.partial = append([]byte(nil), b...)
			return pongs, nil
		}
		mask := b[h.size-maskSize : h.size]
		b = b[h.size:]
		r.discard = h.length
		switch h.opcode {
		case opClose:
			return nil, answerClose(unmask(b[:h.length], mask))
		case opPing:
			pongs = edge.AppendFrameHeader(pongs, opPong, int(h.length))
			pongs = append(pongs, unmask(b[:h.length], mask)...)
		case opContinuation, opText, opBinary:
			r.fragmented = !h.final
		}
	}
}

func unmask(payload, mask []byte) []byte {
	for i := range payload {
		payload[i] ^= mask[i%maskSize]
	}
	return payload
}

// answerClose echoes the status code of a valid close frame (RFC 6455 section 5.5.1).
func answerClose(payload []byte) closeError {
	switch len(payload) {
	case 0:
		return closeError{errClosed, closeNormal}
	case 1:
		return closeError{errFrame, closeProtocolError}
	}
	code := binary.BigEndian.Uint16(payload)
	isReserved := code >= 1004 && code <= 1006
	isStandard := code >= closeNormal && code <= 1014 && !isReserved
	isPrivate := code >= 3000 && code <= 4999
	switch {
	case !isStandard && !isPrivate:
		return closeError{errFrame, closeProtocolError}
	case !utf8.Valid(payload[2:]):
		return closeError{errFrame, closeInvalidText}
	default:
		return closeError{errClosed, code}
	}
}

// closeFrame returns the frame that ends a stream. Its code says whether to retry.
func closeFrame(reason error) []byte {
	code := uint16(closeTryAgain)
	if byClient, ok := errors.AsType[closeError](reason); ok {
		code = byClient.code
	} else if errors.Is(reason, io.EOF) {
		code = closeGoingAway
	}
	return binary.BigEndian.AppendUint16(edge.AppendFrameHeader(nil, opClose, 2), code)
}
