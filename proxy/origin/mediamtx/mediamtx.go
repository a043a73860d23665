// Package mediamtx is the kind of MediaMTX. Its first API endpoint is the port of WHIP and WHEP, and the
// second is its Control API.
package mediamtx

import (
	"context"
	"net"

	"srsx/lb"
	"srsx/proxy/origin/kind"
)

// The standard ports.
const (
	rtmpPort    = "1935"
	webRTCPort  = "8889"
	controlPort = "9997"
)

// fmsVersion is in its answer to RTMP's connect. Other servers start theirs with FMS.
const fmsVersion = "LNX 9,0,124,2"

// Kind implements [kind.Kind].
type Kind struct{}

// Name implements [kind.Kind].
func (Kind) Name() string { return "mediamtx" }

// Identify implements [kind.Kind]. Only the Control API tells the version and the settings.
func (Kind) Identify(ctx context.Context, c kind.Client, g kind.Greeting) (kind.Identity, bool) {
	if g.Header.Get("Server") != "mediamtx" && g.Connect["fmsVer"] != fmsVersion {
		return kind.Identity{}, false
	}
	var info struct{ Version string }
	var settings struct{ HLSVariant, AuthMethod string }
	if endpoint := controlEndpoint(c.Origin.Endpoints); endpoint != "" {
		_ = c.JSON(ctx, endpoint, "/v3/info", &info) // that API is off by default
		_ = c.JSON(ctx, endpoint, "/v3/config/global/get", &settings)
	}
	return kind.Identity{Version: kind.ParseVersion(info.Version), HLSVariant: settings.HLSVariant, AuthMethod: settings.AuthMethod}, true
}

// controlEndpoint returns where the Control API should be, or "". An origin with other ports than the
// standard ones may share its host, so its API is never guessed.
func controlEndpoint(e lb.Endpoints) string {
	if len(e.API) > 1 {
		return e.API[1]
	}
	if len(e.RTMP) == 0 {
		return ""
	}
	host, port, _ := net.SplitHostPort(e.RTMP[0])
	hasStandardPorts := port == rtmpPort && (len(e.API) == 0 || e.API[0] == net.JoinHostPort(host, webRTCPort))
	switch {
	case hasStandardPorts:
		return net.JoinHostPort(host, controlPort)
	case len(e.API) == 1:
		return e.API[0] // for an origin without WebRTC
	default:
		return ""
	}
}

// Dialect implements [kind.Kind].
func (Kind) Dialect(id kind.Identity) kind.Dialect {
	return kind.Dialect{
		OnePartPaths: true, DottedNames: true, AnswersEarly: true, NoFLV: true,
		Playlists: kind.InFolder, FolderFiles: kind.FileNames{folderFiles{}}, Sessions: sessions(),
		LoginParameters: []string{"user", "pass", "u", "s", "jwt"},
		TokenParameters: []string{"token", "jwt"}, ChecksTokens: id.AuthMethod == "jwt",
		HTTPPages: true, WebRTCPages: true, PageQueries: true,
		WHIP: "/{app}/{stream}/whip", WHEP: "/{app}/{stream}/whep",
		Multitrack: true, DropsPlaylists: true, FragmentedHLS: id.HLSVariant != "mpegts",
	}
}

// Load implements [kind.Kind]. MediaMTX tells nothing about its process.
func (Kind) Load(context.Context, kind.Client) (kind.Load, error) {
	return kind.Load{}, kind.ErrUnsupported
}
