package admin

import (
	"context"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/inet/urltext"
)

// Channels is the channels of all peers.
type Channels interface {
	// Names returns them sorted.
	Names() []lb.Stream
	// Describe returns them in the given order, or lb.ErrNotFound.
	Describe(ctx context.Context, names ...lb.Stream) ([]client.Channel, error)
	// Switch pins an input; see [client.SwitchRequest]. Its errors do not quote the input.
	Switch(ctx context.Context, name lb.Stream, input string) (client.Channel, error)
	// Try runs a channel as for a viewer, until it is on air or has failed. That takes 25 s at most.
	Try(ctx context.Context, name lb.Stream)
}

type noChannels struct{}

func (noChannels) Try(context.Context, lb.Stream) {}

func (noChannels) Names() []lb.Stream { return nil }

func (noChannels) Describe(_ context.Context, names ...lb.Stream) ([]client.Channel, error) {
	if len(names) > 0 {
		return nil, lb.ErrNotFound
	}
	return []client.Channel{}, nil
}

func (noChannels) Switch(context.Context, lb.Stream, string) (client.Channel, error) {
	return client.Channel{}, lb.ErrNotFound
}

// AddChannelEvent sends an event to the clients of /api/v1/events. It does not block.
func (s *Server) AddChannelEvent(e client.ChannelEvent) {
	s.events.timeline.add(eventView{
		At: e.At, Kind: e.Kind, Stream: e.Channel.String(), Display: e.Channel.Short(), Peer: e.Peer,
		Input: e.Input, FromInput: e.Previous, Reason: e.Reason,
	})
}

// channelsAPI serves the channels.
type channelsAPI struct {
	channels Channels
	state    sharedState
	config   Configuration
	siteAt   func(host, called string) Site
}

func (a channelsAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/channels", do: a.list, id: "listChannels", query: "start:integer count:integer", data: channelList{}},
		{route: "GET /api/v1/channels/{vhost}/{app}/{name}", do: a.get, id: "getChannel", data: client.Channel{}},
		{route: "PUT /api/v1/channels/{vhost}/{app}/{name}", do: withBody(a.add), id: "addChannel", body: client.ChannelRequest{}, data: client.AddedChannel{}},
		{route: "DELETE /api/v1/channels/{vhost}/{app}/{name}", do: a.remove, id: "removeChannel"},
		{
			route: "PUT /api/v1/channels/{vhost}/{app}/{name}/input", do: withBody(a.switchInput),
			id: "switchChannel", body: client.SwitchRequest{}, data: client.Channel{},
		},
	}
}

func (a channelsAPI) list(r *http.Request) (object, error) {
	const defaultCount = 1000
	page, err := jsonapi.PageOf(r, defaultCount)
	if err != nil {
		return nil, err
	}
	names := a.channels.Names()
	channels, err := a.channels.Describe(r.Context(), jsonapi.Cut(names, page)...)
	if err != nil { // a channel has just been removed
		names = a.channels.Names()
		channels, err = a.channels.Describe(r.Context(), jsonapi.Cut(names, page)...)
	}
	return jsonapi.WithData(a.state.withFreshness(object{"total": len(names), "channels": channels})), err
}

func (a channelsAPI) get(r *http.Request) (object, error) {
	channels, err := a.channels.Describe(r.Context(), streamOf(r))
	if err != nil {
		return nil, err
	}
	return jsonapi.WithData(channels[0]), nil
}

func (a channelsAPI) add(r *http.Request, request client.ChannelRequest) (object, error) {
	name, err := lb.ParseStream(streamOf(r).String())
	if err != nil {
		return nil, err
	}

	warnings, err := a.config.AddChannel(r.Context(), name, request)
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		jsonapi.Warn(r, warning)
	}

	if request.Try {
		a.channels.Try(r.Context(), name)
	}
	channels, err := a.channels.Describe(r.Context(), name)
	if err != nil {
		return nil, err
	}

	site := a.siteAt("", urltext.BareHost(r.Host))
	return jsonapi.WithData(client.AddedChannel{Channel: channels[0], Addresses: site.Addresses(name, false, "")}), nil
}

func (a channelsAPI) remove(r *http.Request) (object, error) {
	return nil, a.config.RemoveChannel(r.Context(), streamOf(r))
}

func (a channelsAPI) switchInput(r *http.Request, request client.SwitchRequest) (object, error) {
	if strings.TrimSpace(request.Input) == "" {
		return nil, jsonapi.BadField("input", "is missing; it is the name or the number of an input, or "+client.AutoInput)
	}
	channel, err := a.channels.Switch(r.Context(), streamOf(r), request.Input)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(channel.Inputs, func(in client.ChannelInput) bool { return in.Pinned })
	if at < 0 {
		jsonapi.AuditDetail(r, "input", client.AutoInput)
		return jsonapi.WithData(channel), nil
	}
	pinned := channel.Inputs[at]
	jsonapi.AuditDetail(r, "input", pinned.Name)
	if pinned.State == "down" || pinned.State == "skipped" {
		jsonapi.Warn(r, pinned.Name+" is pinned, but goes on air only when it is healthy: "+pinned.Reason)
	}
	return jsonapi.WithData(channel), nil
}
