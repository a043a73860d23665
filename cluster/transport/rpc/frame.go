package rpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

// MaxPayload bounds a request and a reply, in bytes.
const MaxPayload = 16 << 20

// A frame is a length (4 bytes), an id (4), a type (1) and a body, big endian. The length counts
// all that follows it. Each side numbers its own requests, and a reply repeats the id. The bodies:
//
//	request    kind 1, timeout 4 (ms, 0 for none), payload
//	reply      payload
//	failure    code 2, text
//	cancel     empty; the caller has given up
//	keepalive  empty, with id 0
const (
	typeRequest = 1 + iota
	typeReply
	typeFailure
	typeCancel
	typeKeepalive
)

const (
	frameHead   = 5                                         // bytes of id and type
	requestHead = 5                                         // bytes of kind and timeout
	maxFrame    = frameHead + requestHead + MaxPayload      // largest valid length
	readStep    = 64 << 10                                  // bytes allocated before any have arrived
	maxTimeout  = time.Duration(1<<32-1) * time.Millisecond // fits the field
)

var errProtocol = errors.New("invalid frame")

type frame struct {
	id   uint32
	typ  byte
	body []byte
}

// readFrame allocates as data arrives, so that a false length cannot exhaust memory.
func readFrame(r io.Reader) (frame, error) {
	var head [4 + frameHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return frame{}, err
	}
	length := binary.BigEndian.Uint32(head[:])
	if length < frameHead || length > maxFrame {
		return frame{}, fmt.Errorf("%w: length %d", errProtocol, length)
	}
	f := frame{id: binary.BigEndian.Uint32(head[4:]), typ: head[8]}
	if f.typ < typeRequest || f.typ > typeKeepalive {
		return frame{}, fmt.Errorf("%w: type %d", errProtocol, f.typ)
	}
	size := int(length) - frameHead
	for have := 0; have < size; have = len(f.body) {
		step := min(size-have, max(readStep, have))
		f.body = slices.Grow(f.body, step)[:have+step]
		if _, err := io.ReadFull(r, f.body[have:]); err != nil {
			if errors.Is(err, io.EOF) {
				err = io.ErrUnexpectedEOF
			}
			return frame{}, err
		}
	}
	return f, nil
}

// appendFrame appends a frame whose body comes in two parts.
func appendFrame(b []byte, id uint32, typ byte, head, payload []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(frameHead+len(head)+len(payload)))
	b = binary.BigEndian.AppendUint32(b, id)
	b = append(b, typ)
	b = append(b, head...)
	return append(b, payload...)
}

type request struct {
	kind    byte
	timeout time.Duration // 0 for none
	payload []byte
}

// head encodes kind and timeout. It rounds the timeout up, so that the caller gives up first.
func (r request) head() []byte {
	ms := uint32((min(r.timeout, maxTimeout) + time.Millisecond - 1) / time.Millisecond)
	return binary.BigEndian.AppendUint32([]byte{r.kind}, ms)
}

func parseRequest(body []byte) (request, error) {
	if len(body) < requestHead {
		return request{}, fmt.Errorf("%w: request of %d bytes", errProtocol, len(body))
	}
	return request{
		kind:    body[0],
		timeout: time.Duration(binary.BigEndian.Uint32(body[1:])) * time.Millisecond,
		payload: body[requestHead:],
	}, nil
}

// maxFailureText bounds the text of an error on the wire, in bytes.
const maxFailureText = 4 << 10

func (e *CallError) body() []byte {
	b := binary.BigEndian.AppendUint16(nil, uint16(e.Code))
	return append(b, e.Text[:min(len(e.Text), maxFailureText)]...)
}

func parseFailure(body []byte) (*CallError, error) {
	if len(body) < 2 || len(body) > 2+maxFailureText {
		return nil, fmt.Errorf("%w: failure of %d bytes", errProtocol, len(body))
	}
	return &CallError{Code: Code(binary.BigEndian.Uint16(body)), Text: string(body[2:])}, nil
}
