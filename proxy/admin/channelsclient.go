package admin

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"srsx/lb"
)

const channelsPath = "/api/v1/channels"

// The states of a [Channel].
const (
	ChannelOnAir      = "on-air"
	ChannelOffAir     = "off-air"    // no input is healthy, or no origin takes the stream
	ChannelStarting   = "starting"   // its peer is taking it over
	ChannelIdle       = "idle"       // it runs on demand, and has no viewers
	ChannelUnassigned = "unassigned" // no peer has been chosen
	ChannelUnknown    = "unknown"    // its peer does not answer
)

// AutoInput ends a pin, so that the channel chooses its input again.
const AutoInput = "auto"

// Channel describes a channel, without the keys in its addresses.
type Channel struct {
	Stream     string          `json:"stream"`
	Display    string          `json:"display"`
	State      string          `json:"state"`
	Input      string          `json:"input"`          // that is on air; may be empty
	Reason     string          `json:"reason"`         // why that input is on air, or why none is
	Since      time.Time       `json:"since,omitzero"` // of the last switch
	Pinned     string          `json:"pinned"`         // the input that an operator has chosen; may be empty
	Switches   int             `json:"switches"`       // since its peer started it
	Peer       string          `json:"peer"`           // that runs it; may be empty
	PeerReason string          `json:"peer_reason"`    // why it came to that peer; may be empty
	OnDemand   bool            `json:"on_demand"`
	Inputs     []ChannelInput  `json:"inputs"` // the best first
	Outputs    []ChannelOutput `json:"outputs"`
}

// ChannelInput is the state of an input: on-air, ready, impaired, connecting or down. It is idle or unknown if its
// channel is. Older peers call an input with other codecs skipped.
type ChannelInput struct {
	Name   string    `json:"name"`
	State  string    `json:"state"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since,omitzero"`
	Pinned bool      `json:"pinned"`
	Codecs string    `json:"codecs"`           // empty while they are unknown
	Format string    `json:"format,omitempty"` // the last known, such as "H.264, AAC 48 kHz stereo"

	// Warning says what viewers will notice when this input is on air, and Advice what to change.
	Warning string `json:"warning,omitempty"`
	Advice  string `json:"advice,omitempty"`
}

// ChannelOutput is the state of an output: sending, waiting, connecting or down. It is idle or unknown
// if its channel is.
type ChannelOutput struct {
	Name     string    `json:"name"`
	State    string    `json:"state"`
	Reason   string    `json:"reason"`
	Since    time.Time `json:"since,omitzero"`
	Bytes    int64     `json:"bytes"`
	Failures int       `json:"failures"` // attempts and connections that have failed
}

// SwitchRequest is the body of PUT /api/v1/channels/{vhost}/{app}/{name}/input.
type SwitchRequest struct {
	Input string `json:"input"` // its name, its number from 1, or [AutoInput]
}

// ListChannels returns a page of channels, ordered by name, and the number on all pages. A count of 0
// means 1000.
func (c *Client) ListChannels(ctx context.Context, start, count int) (channels []Channel, total int, err error) {
	path := channelsPath + "?start=" + strconv.Itoa(start)
	if count > 0 {
		path += "&count=" + strconv.Itoa(count)
	}
	var page struct {
		Channels []Channel
		Total    int
	}
	err = c.Get(ctx, path, &page)
	return page.Channels, page.Total, err
}

// Channel describes the channel with a name such as live/show.
func (c *Client) Channel(ctx context.Context, name string) (channel Channel, err error) {
	stream, err := lb.ParseStream(name)
	if err != nil {
		return channel, err
	}
	err = c.Get(ctx, channelsPath+"/"+stream.String(), &channel)
	return channel, err
}

// SwitchChannel pins an input of a channel; see [SwitchRequest]. The channel switches at that input's
// next key frame. The warnings say if the input cannot go on air now.
func (c *Client) SwitchChannel(ctx context.Context, name, input string) (channel Channel, warnings []string, err error) {
	stream, err := lb.ParseStream(name)
	if err != nil {
		return channel, nil, err
	}
	warnings, err = c.change(ctx, http.MethodPut, channelsPath+"/"+stream.String()+"/input", SwitchRequest{input}, &channel)
	return channel, warnings, err
}
