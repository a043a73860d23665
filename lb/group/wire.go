package group

import (
	"encoding/json"
	"errors"

	"srsx/lb"
)

// form is how a call looks on the wire. Every new call is an envelope; wireforms.go has the other forms.
type form interface {
	writeQuestion(question any) ([]byte, error)
	readQuestion(body []byte, into any) error

	// writeAnswer takes the result of a handler. The backend carries an error to the caller as text.
	writeAnswer(answer any, failed error) ([]byte, error)
	readAnswer(message []byte, into any) error
}

// request is a question that has arrived.
type request struct {
	name Name // empty: unknown
	form form
	body []byte
}

func formOf(name Name) form {
	for _, r := range wireForms {
		if r.name == name {
			return r.form
		}
	}

	return envelope{name}
}

func readRequest(message []byte) request {
	var fields object
	if len(message) == 0 || message[0] != '{' || lb.DecodeJSON(message, &fields) != nil {
		return readNumbered(message)
	}

	if fields.text("topic") != envelopeTopic {
		return readKeyed(message, fields)
	}

	name := Name(fields.text("call"))

	return request{name, envelope{name}, fields["question"]}
}

// object is a JSON object whose values are not decoded yet.
type object map[string]json.RawMessage

func (o object) has(key string) bool { return o[key] != nil && string(o[key]) != "null" }

// text returns "" unless a key has a string.
func (o object) text(key string) (value string) {
	_ = json.Unmarshal(o[key], &value)

	return value
}

// envelopeTopic tells an envelope from a [keyed] question.
const envelopeTopic = "call"

// envelope has the question {"topic":"call","call":NAME,"question":…}. Its answer is {"answer":…} or
// {"not_mine":true}, and is empty if the peer does not know the call.
type envelope struct{ name Name }

type envelopeAnswer struct {
	Answer  any  `json:"answer,omitempty"`
	NotMine bool `json:"not_mine,omitempty"`
}

func (e envelope) writeQuestion(question any) ([]byte, error) {
	return json.Marshal(map[string]any{"topic": envelopeTopic, "call": e.name, "question": question})
}

func (envelope) readQuestion(body []byte, into any) error { return json.Unmarshal(body, into) }

func (envelope) writeAnswer(answer any, failed error) ([]byte, error) {
	switch {
	case errors.Is(failed, errUnknownCall):
		return nil, nil
	case errors.Is(failed, ErrNotMine):
		return json.Marshal(envelopeAnswer{NotMine: true})
	case failed != nil:
		return nil, failed
	default:
		return json.Marshal(envelopeAnswer{Answer: answer})
	}
}

func (envelope) readAnswer(message []byte, into any) error {
	if len(message) == 0 {
		return errUnknownCall
	}

	a := envelopeAnswer{Answer: into}
	if err := lb.DecodeJSON(message, &a); err != nil {
		return err
	}

	if a.NotMine {
		return ErrNotMine
	}

	return nil
}
