package mediamtx

import (
	"context"
	"fmt"
	"slices"

	"srsx/proxy/origin/kind"
)

// MoQ is the name of the [kind.SidePort] that is on by default from 1.19 on.
const MoQ = "Media over QUIC"

// SidePorts returns the side ports that are on. setting returns the value of a key in force, with "true" for a switch that
// is on, and "" for a key that the version lacks.
func SidePorts(setting func(key string) string) (ports []kind.SidePort) {
	add := func(name, switchKey string, addressKeys ...string) {
		port := kind.SidePort{Name: name}
		for _, key := range addressKeys {
			if address := setting(key); address != "" && !slices.Contains(port.Addresses, address) {
				port.Addresses = append(port.Addresses, address)
			}
		}

		if setting(switchKey) == "true" {
			ports = append(ports, port)
		}
	}

	encryption := setting("encryption") // the older key wins
	if encryption == "" {
		encryption = setting("rtspEncryption")
	}

	switch encryption {
	case "optional":
		add("RTSP", "rtsp", "rtspAddress", "rtspsAddress")
	case "strict", "yes", "true":
		add("RTSP", "rtsp", "rtspsAddress")
	default:
		add("RTSP", "rtsp", "rtspAddress")
	}

	add(MoQ, "moq", "moqHTTPS2Address", "moqHTTPS3Address", "moqHTTP2Address", "moqHTTP3Address", "moqQUICAddress")
	add("playback", "playback", "playbackAddress")
	add("Web UI", "ui", "uiAddress")

	return ports
}

// SidePorts implements [kind.WithSidePorts]. It needs the Control API.
func (Kind) SidePorts(ctx context.Context, c kind.Client) []kind.SidePort {
	var settings map[string]any
	if endpoint := controlEndpoint(c.Origin.Endpoints); endpoint != "" {
		_ = c.JSON(ctx, endpoint, "/v3/config/global/get", &settings) // that API is off by default
	}

	return SidePorts(func(key string) string {
		if settings[key] == nil {
			return ""
		}

		return fmt.Sprint(settings[key])
	})
}
