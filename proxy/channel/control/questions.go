package control

import (
	"context"
	"encoding/json"
	"time"

	"srsx/lb"
	"srsx/proxy/channel/channelview"
)

// askTimeout bounds a question that needs no waiting.
const askTimeout = 2 * time.Second

// question and answer are part of the cluster protocol and of a hot restart, so they may only gain
// fields. One field of a question is set.
type question struct {
	Status  []lb.Stream                `json:"status,omitempty"`
	Resolve *resolveQuestion           `json:"resolve,omitempty"`
	Watched []lb.Stream                `json:"watched,omitempty"` // these channels have viewers
	Start   *lb.Stream                 `json:"start,omitempty"`   // a viewer waits for this one
	Release *releaseQuestion           `json:"release,omitempty"`
	Events  []channelview.ChannelEvent `json:"events,omitempty"`
}

type answer struct {
	Understood bool `json:"understood"` // always true, unlike in what an older release answers

	Status    []channelview.Channel `json:"status,omitempty"`
	Pin       string                `json:"pin,omitempty"`     // resolve
	Input     int                   `json:"input,omitempty"`   // resolve: its index
	Refusal   string                `json:"refusal,omitempty"` // resolve
	Published bool                  `json:"published,omitempty"`
	Visit     channelview.Visit     `json:"visit,omitzero"` // start
	Mark      []byte                `json:"mark,omitempty"` // release
}

// Answer answers the question of another peer, or of the successor in a hot restart. It returns nil for
// any other message.
func (c *Controller) Answer(message []byte) []byte {
	var q question
	if json.Unmarshal(message, &q) != nil {
		return nil
	}
	a := c.answer(context.Background(), q)
	if !a.Understood {
		return nil
	}
	return encode(a)
}

func (c *Controller) answer(ctx context.Context, q question) (a answer) {
	switch {
	case q.Status != nil:
		a.Status = c.ownStatus(q.Status)
	case q.Resolve != nil:
		a = c.resolve(*q.Resolve)
	case q.Watched != nil:
		c.runs.want(q.Watched...)
	case q.Start != nil:
		c.runs.beginVisit(*q.Start)
		a.Published = c.runs.awaitPublished(ctx, *q.Start)
		c.runs.addVisit(*q.Start, &a)
	case q.Release != nil:
		a.Mark = c.runs.release(ctx, *q.Release)
	case q.Events != nil:
		c.events.show(q.Events...)
	default:
		return a
	}
	a.Understood = true
	return a
}

// caller sends questions to any peer, also to this one.
type caller struct {
	config *Config
	answer func(context.Context, question) answer
}

// ask returns an answer that is not understood after a failure.
func (c *caller) ask(ctx context.Context, peer string, q question, timeout time.Duration) answer {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch peer {
	case "":
		return answer{}
	case c.config.ID:
		return c.answer(ctx, q)
	default:
		return decodeAnswer(c.config.Group.AskOne(ctx, peer, encode(q)))
	}
}

func decodeAnswer(message []byte) (a answer) {
	if json.Unmarshal(message, &a) != nil {
		return answer{}
	}
	return a
}

func encode(message any) []byte {
	encoded, _ := json.Marshal(message) // the messages of this package cannot fail
	return encoded
}
