package group

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"srsx/lb"
)

// wireForms is today's wire format of the calls that travel in no [envelope]. 0.7.0 sends and expects exactly
// these forms, so a change breaks the rolling upgrade. Add nothing here. The first entry that fits a message wins.
var wireForms = []struct { //nolint:gochecknoglobals // a constant table
	name Name
	form form
}{
	{Place, binary{1}},
	{Explain, numbered(2)},
	{Register, numbered(3)},
	{SessionReport, numbered(4)},
	{PlanDrain, numbered(5)},
	{Endings, numbered(6)},
	{Moves, numbered(7)},
	{LoadReport, numbered(16)},
	{FixedStreams, numbered(17)},
	{Capacity, numbered(18)},
	{Rebalance, numbered(19)},
	{Progress, numbered(20)},
	{ConfirmProbe, bare{}},

	// Before Sessions, which fits its questions too.
	{Publisher, keyed{topic: "admin", marks: object{"ask": quote("sessions"), "only_publisher": []byte("true")}, empty: errUnknownCall}},
	{Sessions, admin("sessions", "", "")},
	{Traffic, admin("traffic", "", "")},
	{Rates, admin("rates", "", "")},
	{Kick, admin("kick", "", "")},
	{Usage, admin("count", "", "")},
	{Relayed, admin("relayed", "", "")},
	{Evict, admin("evict", "", "")},
	{HasKey, admin("has-key", "", "")},
	{Problems, admin("refused", "", "")},
	{FixedClients, admin("fixed", "", "clients")},
	{CutClients, admin("cuts", "", "clients")},
	{Health, admin("health", "health", "health")},

	{Visits, keyed{topic: "access", question: "visits", empty: errUnknownCall}},
	{FindVisit, keyed{topic: "access", question: "find_visit", answer: "visits", empty: errUnknownCall}},
	{HasToken, keyed{topic: "access", question: "has_token", empty: errUnknownCall}},

	{ConfigStatus, keyed{topic: "config", marks: object{"config": quote("status")}, empty: errUnknownCall}},
	{ConfigCheck, keyed{topic: "config", marks: object{"config": quote("check")}, empty: errUnknownCall}},

	{Claims, keyed{topic: "static", marks: object{"claims": []byte("true")}, empty: ErrNotMine}},
	{Playlist, keyed{topic: "hls", needs: "hls_playlist", empty: ErrNotMine}},

	{FindTicket, keyed{topic: "webrtc", question: "find", empty: ErrNotMine}},
	{ClientUfrag, keyed{topic: "webrtc", question: "ice", empty: ErrNotMine}},
	{EndWebRTC, keyed{topic: "webrtc", question: "ended"}},

	{ChannelReport, keyed{question: "channels", empty: errUnknownCall}},
	{ChannelStatus, channel("status")},
	{ChannelInput, channel("resolve")},
	{ChannelWatched, channel("watched")},
	{ChannelStart, channel("start")},
	{ChannelRelease, channel("release")},
	{ChannelEvents, channel("events")},
}

func quote(text string) json.RawMessage { return []byte(strconv.Quote(text)) }

func admin(ask, question, answer string) keyed {
	return keyed{topic: "admin", marks: object{"ask": quote(ask)}, question: question, answer: answer, empty: errUnknownCall}
}

func channel(question string) keyed {
	return keyed{topic: "channel", question: question, answerMarks: object{"understood": []byte("true")}, empty: errUnknownCall}
}

// ErrMalformed means that a question or an answer cannot be decoded.
var ErrMalformed = errors.New("question between peers is malformed")

// errNotLeader is [ErrNotMine] for a [numbered] call. It travels as text, which the caller matches.
var errNotLeader = errors.New("this peer does not lead")

// kindOfText finds the error of a call for the text of a failure.
func kindOfText(text string) error {
	if strings.Contains(text, errNotLeader.Error()) {
		return ErrNotMine
	}

	return ErrNoAnswer
}

// numbered is a question to the leader: this byte, and then JSON.
type numbered byte

func readNumbered(message []byte) request {
	if len(message) == 0 {
		return request{form: numbered(0)}
	}

	n := numbered(message[0])
	for _, r := range wireForms {
		if r.form == n || r.form == (binary{n}) {
			return request{r.name, r.form, message[1:]}
		}
	}

	return request{form: n}
}

func (n numbered) writeQuestion(question any) ([]byte, error) {
	body, err := json.Marshal(question)

	return append([]byte{byte(n)}, body...), err
}

func (numbered) readQuestion(body []byte, into any) error { return json.Unmarshal(body, into) }

func (numbered) writeAnswer(answer any, failed error) ([]byte, error) {
	switch {
	case errors.Is(failed, ErrNotMine):
		return nil, errNotLeader
	case failed != nil:
		return nil, failed
	default:
		return json.Marshal(answer)
	}
}

func (numbered) readAnswer(message []byte, into any) error {
	if err := json.Unmarshal(message, into); err != nil {
		return fmt.Errorf("%w: %w", ErrMalformed, err)
	}

	return nil
}

// binary is numbered for types that implement [encoding.BinaryAppender] and [encoding.BinaryUnmarshaler].
type binary struct{ number numbered }

func (b binary) writeQuestion(question any) ([]byte, error) {
	return appendBinary([]byte{byte(b.number)}, question)
}

func (binary) readQuestion(body []byte, into any) error { return readBinary(body, into) }

func (b binary) writeAnswer(answer any, failed error) ([]byte, error) {
	if failed != nil {
		return b.number.writeAnswer(nil, failed)
	}

	return appendBinary(nil, answer)
}

func (binary) readAnswer(message []byte, into any) error { return readBinary(message, into) }

func appendBinary(b []byte, value any) ([]byte, error) {
	appender, ok := value.(encoding.BinaryAppender)
	if !ok {
		return nil, fmt.Errorf("%T has no binary form", value)
	}

	return appender.AppendBinary(b)
}

func readBinary(b []byte, into any) error {
	unmarshaler, ok := into.(encoding.BinaryUnmarshaler)
	if !ok {
		return fmt.Errorf("%T has no binary form", into)
	}

	return unmarshaler.UnmarshalBinary(b)
}

// bare is the question to the voters: JSON without a name.
type bare struct{ envelope }

func readPoll(message []byte) request {
	if r := readRequest(message); r.name != "" {
		return r
	}

	return request{ConfirmProbe, bare{}, message}
}

func (bare) writeQuestion(question any) ([]byte, error) { return json.Marshal(question) }

// keyed is a JSON object whose keys tell the call.
type keyed struct {
	topic string // the value of "topic"; empty: the question has none
	marks object // further keys that tell the call, with their values
	needs string // a field of the question that tells the call

	// question and answer are the keys whose values these are. If one is empty, the fields stand in the
	// message itself.
	question, answer string
	answerMarks      object

	empty error // the meaning of an empty answer; nil: it is always empty
}

func readKeyed(message []byte, fields object) request {
	for _, r := range wireForms {
		k, isKeyed := r.form.(keyed)
		if !isKeyed || !k.fits(fields) {
			continue
		}

		if k.question != "" {
			return request{r.name, k, fields[k.question]}
		}

		return request{r.name, k, message}
	}

	return request{form: keyed{}}
}

func (k keyed) fits(fields object) bool {
	for key, value := range k.marks {
		if string(fields[key]) != string(value) {
			return false
		}
	}

	for _, key := range []string{k.needs, k.question} {
		if key != "" && !fields.has(key) {
			return false
		}
	}

	return fields.text("topic") == k.topic
}

func (k keyed) writeQuestion(question any) ([]byte, error) {
	marks := object{}
	maps.Copy(marks, k.marks)
	if k.topic != "" {
		marks["topic"] = quote(k.topic)
	}

	return wrap(question, k.question, marks)
}

func (keyed) readQuestion(body []byte, into any) error { return json.Unmarshal(body, into) }

func (k keyed) writeAnswer(answer any, failed error) ([]byte, error) {
	if k.empty == nil || errors.Is(failed, errUnknownCall) || errors.Is(failed, ErrNotMine) {
		return nil, nil
	}
	if failed != nil {
		return nil, failed
	}

	return wrap(answer, k.answer, k.answerMarks)
}

func (k keyed) readAnswer(message []byte, into any) error {
	if len(message) == 0 {
		return k.empty
	}
	if k.answer == "" {
		return lb.DecodeJSON(message, into)
	}

	var fields object
	if err := lb.DecodeJSON(message, &fields); err != nil {
		return err
	}

	return json.Unmarshal(fields[k.answer], into)
}

// wrap encodes a value under a key, or as the object itself if the key is empty, and adds marks.
func wrap(value any, key string, marks object) ([]byte, error) {
	body, err := json.Marshal(value)
	if err != nil || (key == "" && len(marks) == 0) {
		return body, err
	}

	fields := object{}
	if key != "" {
		fields[key] = body
	} else if err := json.Unmarshal(body, &fields); err != nil {
		return nil, err
	}
	maps.Copy(fields, marks)

	return json.Marshal(fields)
}
