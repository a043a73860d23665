package admin

import (
	"context"
	"net/http"
	"strconv"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
)

// Configuration is the configuration of this peer and the one that the cluster shares. [client.Client] has a
// method for each of these.
type Configuration interface {
	Effective() client.EffectiveConfig
	History() []client.ConfigVersion
	Version(number int) (client.ConfigVersion, error)
	Peers(ctx context.Context) []client.PeerConfig
	Diff(ctx context.Context, r client.ConfigRequest) (client.ConfigChange, error)
	Apply(ctx context.Context, r client.ConfigRequest, by string) (client.ConfigChange, error)
	Reload(ctx context.Context) (client.Reloaded, error)
	// AddChannel and RemoveChannel return when the change is committed, and in force at this peer.
	AddChannel(ctx context.Context, name lb.Stream, r client.ChannelRequest) (warnings []string, err error)
	RemoveChannel(ctx context.Context, name lb.Stream) error
}

// maxConfigBody leaves room for comments and escapes beside the largest configuration, in bytes.
const maxConfigBody = 1 << 20

// configAPI serves the configuration.
type configAPI struct{ config Configuration }

func (a configAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/config", do: a.show, id: "getConfig", data: client.EffectiveConfig{}},
		{route: "PUT /api/v1/config", do: a.apply, id: "applyConfig", body: client.ConfigRequest{}, data: client.ConfigChange{}},
		{route: "POST /api/v1/config/diff", do: a.diff, id: "diffConfig", body: client.ConfigRequest{}, data: client.ConfigChange{}},
		{route: "GET /api/v1/config/versions", do: a.history, id: "listConfigVersions", data: configVersionList{}},
		{route: "GET /api/v1/config/versions/{version}", do: a.version, id: "getConfigVersion", data: client.ConfigVersion{}},
		{route: "GET /api/v1/config/peers", do: a.peers, id: "listPeerConfigs", data: peerConfigList{}},
		{route: "POST /api/v1/reload", do: a.reload, id: "reload", body: none{}, data: client.Reloaded{}},
	}
}

func (a configAPI) show(*http.Request) (object, error) {
	return jsonapi.WithData(a.config.Effective()), nil
}

func (a configAPI) history(*http.Request) (object, error) {
	return jsonapi.WithData(object{"versions": a.config.History()}), nil
}

func (a configAPI) version(r *http.Request) (object, error) {
	number, err := strconv.Atoi(r.PathValue("version"))
	if err != nil {
		return nil, jsonapi.BadField("version", "is not a number")
	}
	version, err := a.config.Version(number)
	return jsonapi.WithData(version), err
}

func (a configAPI) peers(r *http.Request) (object, error) {
	return jsonapi.WithData(object{"peers": a.config.Peers(r.Context())}), nil
}

func (a configAPI) diff(r *http.Request) (object, error) {
	request, err := readConfigRequest(r)
	if err != nil {
		return nil, err
	}
	change, err := a.config.Diff(r.Context(), request)
	return jsonapi.WithData(change), err
}

func (a configAPI) apply(r *http.Request) (object, error) {
	request, err := readConfigRequest(r)
	if err != nil {
		return nil, err
	}
	if request.Base == nil {
		return nil, jsonapi.BadField("base", "is missing; it is the current version as you know it, or 0 if there is none")
	}
	change, err := a.config.Apply(r.Context(), request, jsonapi.CallerOf(r))
	if err == nil {
		jsonapi.AuditDetail(r, "version", change.Version)
	}
	return jsonapi.WithData(change), err
}

func readConfigRequest(r *http.Request) (request client.ConfigRequest, err error) {
	err = jsonapi.DecodeUpTo(r, maxConfigBody, &request)
	if err == nil && request.Text != "" && request.To != nil {
		err = jsonapi.BadField("to", "cannot be used with text")
	}
	return request, err
}

func (a configAPI) reload(r *http.Request) (object, error) {
	result, err := a.config.Reload(r.Context())
	return jsonapi.WithData(result), err
}
