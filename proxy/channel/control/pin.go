package control

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/channel"
	"srsx/proxy/channel/channelview"
)

// digestOf names an input in the table of pins. The pin thus follows its input when the order changes,
// and holds no key.
func digestOf(input channel.Input) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", input.Stream.String(), input.Address.Reveal(), input.File))
	return hex.EncodeToString(sum[:16])
}

// resolveQuestion asks which input an operator means.
type resolveQuestion struct {
	Channel lb.Stream `json:"channel"`
	Input   string    `json:"input"`
}

type resolved struct {
	Pin     string `json:"pin,omitempty"`
	Input   int    `json:"input,omitempty"` // its index
	Refusal string `json:"refusal,omitempty"`
}

// Switch implements admin.Channels. It also ends a pause.
func (c *Controller) Switch(ctx context.Context, name lb.Stream, input string) (channelview.Channel, error) {
	s := c.catalog.now()
	if !s.has(name) {
		return channelview.Channel{}, fmt.Errorf("channel %s: %w", name.Short(), lb.ErrNotFound)
	}
	chosen := resolved{Input: -1}
	if !strings.EqualFold(strings.TrimSpace(input), channelview.AutoInput) {
		var err error
		chosen, err = c.choose(ctx, s, resolveQuestion{name, input})
		if err != nil {
			return channelview.Channel{}, err
		}
	}
	err := c.writePin(ctx, name, chosen.Pin)
	if err == nil {
		err = c.endPause(ctx, name)
	}
	if err != nil {
		return channelview.Channel{}, err
	}
	return c.awaitPin(ctx, name, chosen.Input)
}

// choose asks the channel's peer, whose configuration counts. If that is silent, this peer's does.
func (c *Controller) choose(ctx context.Context, s *snapshot, q resolveQuestion) (resolved, error) {
	a, err := ask(ctx, c.config.Group, callInput, c.catalog.peerOf(s, q.Channel), q, askTimeout)
	if err != nil {
		if _, isDefined := s.definitions[q.Channel]; !isDefined {
			return a, fmt.Errorf("%w: the channel's peer does not answer, and this one does not know its inputs", lb.ErrUndecided)
		}
		a = c.resolve(q)
	}

	if a.Refusal != "" {
		return a, errors.New(a.Refusal)
	}
	return a, nil
}

// resolve finds an input by its number, as it is shown, or as it was written. A refusal does not quote
// the text, which may hold a key.
func (c *Controller) resolve(q resolveQuestion) resolved {
	inputs := c.catalog.now().definitions[q.Channel].Inputs
	text := strings.TrimSpace(q.Input)
	written, _ := channel.ParseInput(text) // an error leaves a value that no input has
	var matches []int
	var choices []string
	for i, input := range inputs {
		number := strconv.Itoa(i + 1)
		if text == number || text == input.String() || written == input {
			matches = append(matches, i)
		}
		choices = append(choices, fmt.Sprintf("%s (%s)", number, input))
	}
	if len(matches) == 1 {
		return resolved{Pin: digestOf(inputs[matches[0]]), Input: matches[0]}
	}
	problem := "has no such input"
	if len(matches) > 1 {
		problem = "has several inputs that are shown alike"
	}
	return resolved{Refusal: fmt.Sprintf("channel %s %s; choose %s or %s", q.Channel.Short(), problem, strings.Join(choices, ", "), channelview.AutoInput)}
}

// writePin sets a pin, or deletes it if it is empty. Of two switches at once, the later one wins.
func (c *Controller) writePin(ctx context.Context, name lb.Stream, pin string) (err error) {
	const attempts, timeout = 3, 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	defer c.catalog.refresh()
	for range attempts {
		err = c.config.Group.Barrier(ctx)
		if err != nil {
			return err
		}

		current, _ := c.config.Store.Tables().Get(PinTable, name.String())
		if current.Value == pin {
			return nil
		}
		err = c.config.Store.WriteItems(ctx, lb.ItemWrite{Table: PinTable, Key: name.String(), Value: pin, Revision: current.Revision})
		if !errors.Is(err, lb.ErrConflict) {
			break
		}
	}
	return err
}

// awaitPin describes a channel once its peer has the pin of an input's index, or none for -1. It waits
// for a second at most.
func (c *Controller) awaitPin(ctx context.Context, name lb.Stream, index int) (channelview.Channel, error) {
	const poll = 20 * time.Millisecond
	deadline := time.Now().Add(time.Second)
	for {
		described, err := c.Describe(ctx, name)
		if err != nil {
			return channelview.Channel{}, err
		}
		pinned := slices.IndexFunc(described[0].Inputs, func(in channelview.ChannelInput) bool { return in.Pinned })
		if pinned == index || time.Now().After(deadline) || !jobs.Sleep(ctx, poll) {
			return described[0], nil
		}
	}
}

// dropUnusedPins deletes the pins of removed channels at a single peer. In a cluster
// the leader deletes them with the assignments.
func (c *Controller) dropUnusedPins(ctx context.Context) {
	s := c.catalog.now()
	for name := range s.pins {
		if !s.has(name) {
			_ = c.writePin(ctx, name, "") // the peer has the change even if its disk has not
		}
	}
}
