package rtmpwire

import (
	"errors"
	"fmt"
	"slices"
)

// Errors of [ParseCommand].
var (
	ErrNotCommand  = errors.New("message is not a command")
	ErrCommandSize = errors.New("command is too large")
)

// MaxCommand bounds the bytes of a command to decode. Real ones are below 1 KB.
const MaxCommand = 64 << 10

// Command is a decoded command message.
type Command struct {
	Name        string
	Transaction float64
	Object      any // Object, or nil
	Args        []any
	StreamID    uint32
	AMF3        bool // message type 17; replies use the same
}

// commandBody returns the AMF0 part of a message, if it is a command.
func commandBody(m *Message) (body []byte, ok bool) {
	switch {
	case m.Type == TypeCommand:
		return m.Body, true
	case m.Type == TypeCommandAMF3 && len(m.Body) > 0:
		return m.Body[1:], true // a zero byte, then AMF0
	default:
		return nil, m.Type == TypeCommandAMF3
	}
}

// CommandName returns a command's name without decoding the rest, or "" if there is none.
func CommandName(m *Message) string {
	body, _ := commandBody(m)
	switch r := (amfReader{b: body}); r.uint(1) {
	case markerString:
		return r.text(2)
	case markerLongString:
		return r.text(4)
	default:
		return ""
	}
}

// ParseCommand decodes a command message (RTMP 1.0 section 7.1.1). Errors are
// [ErrNotCommand], [ErrCommandSize] and those of [DecodeAMF0].
func ParseCommand(m *Message) (Command, error) {
	body, ok := commandBody(m)
	if !ok {
		return Command{}, ErrNotCommand
	}
	if len(body) > MaxCommand {
		return Command{}, fmt.Errorf("%w: %d bytes", ErrCommandSize, len(body))
	}
	values, err := DecodeAMF0(body)
	if err != nil {
		return Command{}, fmt.Errorf("read command: %w", err)
	}
	if len(values) == 0 {
		return Command{}, fmt.Errorf("read command: %w", ErrAMFShort)
	}
	return Command{
		Name: valueAt[string](values, 0), Transaction: valueAt[float64](values, 1), Object: valueAt[any](values, 2),
		Args: values[min(3, len(values)):], StreamID: m.StreamID, AMF3: m.Type == TypeCommandAMF3,
	}, nil
}

// valueAt returns values[i], or the zero value if that is missing or not a T.
func valueAt[T any](values []any, i int) (value T) {
	if i < len(values) {
		value, _ = values[i].(T)
	}
	return value
}

// Text returns argument i if it is a string.
func (c Command) Text(i int) string { return valueAt[string](c.Args, i) }

// Number returns argument i if it is a number.
func (c Command) Number(i int) float64 { return valueAt[float64](c.Args, i) }

// Bool returns argument i if it is a boolean.
func (c Command) Bool(i int) bool { return valueAt[bool](c.Args, i) }

// Info returns argument i if it is an object or an ECMA array.
func (c Command) Info(i int) Object {
	if props := valueAt[ECMAArray](c.Args, i); props != nil {
		return Object{Props: props}
	}
	return valueAt[Object](c.Args, i)
}

// Message encodes the command for a chunk stream.
func (c Command) Message(csid uint32) *Message { return new(c.encode(csid, nil)) }

func (c Command) encode(csid uint32, buf []byte) Message {
	m := Message{Type: TypeCommand, CSID: csid, StreamID: c.StreamID, Body: slices.Grow(buf, 256)} // fits most commands
	if c.AMF3 {
		m.Type = TypeCommandAMF3
		m.Body = append(m.Body, 0)
	}
	m.Body = AppendAMF0(AppendAMF0(m.Body, c.Name, c.Transaction, c.Object), c.Args...)
	return m
}

// Result returns the successful reply to the command.
func (c Command) Result(value any) Command {
	return Command{Name: "_result", Transaction: c.Transaction, Args: []any{value}, AMF3: c.AMF3}
}

// Status returns an onStatus message on the command's stream.
func (c Command) Status(level, code, description string) *Message {
	info := StatusInfo(level, code, description)
	return Command{Name: "onStatus", StreamID: c.StreamID, Args: []any{info}, AMF3: c.AMF3}.Message(CSIDStatus)
}

// StatusInfo returns the info object of a status (RTMP 1.0 section 7.2.2).
func StatusInfo(level, code, description string) Object {
	return Object{Props: []Property{{"level", level}, {"code", code}, {"description", description}}}
}
