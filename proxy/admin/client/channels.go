package client

import (
	"context"
	"net/http"
	"strconv"

	"srsx/lb"
	"srsx/proxy/channel/channelview"
)

const channelsPath = "/api/v1/channels"

// Channel describes a channel, without the keys in its addresses.
type Channel = channelview.Channel

// ChannelInput is the state of an input.
type ChannelInput = channelview.ChannelInput

// ChannelOutput is the state of an output.
type ChannelOutput = channelview.ChannelOutput

// ChannelEvent is a change of a channel.
type ChannelEvent = channelview.ChannelEvent

// The states of a [Channel].
const (
	ChannelOnAir      = channelview.ChannelOnAir
	ChannelOffAir     = channelview.ChannelOffAir
	ChannelStarting   = channelview.ChannelStarting
	ChannelIdle       = channelview.ChannelIdle
	ChannelUnassigned = channelview.ChannelUnassigned
	ChannelUnknown    = channelview.ChannelUnknown
)

// The kinds of a [ChannelEvent].
const (
	ChannelSwitched = channelview.ChannelSwitched
	ChannelAssigned = channelview.ChannelAssigned
)

// AutoInput ends a pin, so that the channel chooses its input again.
const AutoInput = channelview.AutoInput

// SwitchRequest is the body of PUT /api/v1/channels/{vhost}/{app}/{name}/input.
type SwitchRequest struct {
	Input string `json:"input"` // the input's name, its number from 1, or auto to end the pin
}

// ChannelRequest is the body of PUT /api/v1/channels/{vhost}/{app}/{name}. It is stored, so it may only gain fields.
type ChannelRequest struct {
	Inputs   []string `json:"inputs"`              // streams or addresses, the best first
	Outputs  []string `json:"outputs,omitempty"`   // addresses to which the channel is also sent
	OnDemand bool     `json:"on_demand,omitempty"` // run the channel only while it has viewers
	// AddSilence gives the stream a sound track even if no input has one.
	AddSilence bool `json:"add_silence,omitempty"`
	// Try starts the channel, and delays the answer until it is on air or has failed, by 25 s at most.
	Try bool `json:"try,omitempty"`
}

// AddedChannel is a channel with the addresses at which viewers play it.
type AddedChannel struct {
	Channel

	Addresses []Address `json:"addresses"` // where viewers play it
}

// AddChannel stores a channel beside those of the configuration, or replaces one that was added before.
func (c *Client) AddChannel(ctx context.Context, name string, r ChannelRequest) (added AddedChannel, warnings []string, err error) {
	stream, err := lb.ParseStream(name)
	if err != nil {
		return added, nil, err
	}

	warnings, err = c.exchange(ctx, http.MethodPut, channelsPath+"/"+stream.String(), r, &added)
	return added, warnings, err
}

// RemoveChannel ends and deletes a channel that was added.
func (c *Client) RemoveChannel(ctx context.Context, name string) error {
	stream, err := lb.ParseStream(name)
	if err != nil {
		return err
	}

	_, err = c.Call(ctx, http.MethodDelete, channelsPath+"/"+stream.String(), nil)
	return err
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
	warnings, err = c.exchange(ctx, http.MethodPut, channelsPath+"/"+stream.String()+"/input", SwitchRequest{input}, &channel)
	return channel, warnings, err
}
