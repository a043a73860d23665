package checkup

import (
	"fmt"
	"slices"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/kind"
)

// rtspFindings names the setting that helps where RTSP clients have no way to a stream.
func (c *Checker) rtspFindings(settings *config.Config, origins []lb.OriginStatus) []doctor.Finding {
	addPort := "add rtsp: [8554] to the entry of each MediaMTX"
	if len(settings.Upstream) > 0 {
		addPort = "set -rtsp upstream, and name its port here, as in -upstream HOST?rtsp=8554"
	}

	hasOwnClients := slices.ContainsFunc(origins, func(o lb.OriginStatus) bool {
		_, hasSidePorts := c.Kinds.Of(o.Origin).Kind.(kind.WithSidePorts)
		return hasSidePorts
	})
	lacking := slices.DeleteFunc(slices.Clone(origins), func(o lb.OriginStatus) bool { return len(o.Endpoints.RTSP) > 0 })
	isOn := len(settings.RTSP) > 0

	switch {
	case !isOn && hasOwnClients && len(origins) > 1 && !settings.Role.IsEdge():
		return []doctor.Finding{{
			Check: "behind a peer", Level: doctor.Unknown, Do: "set -rtsp, and " + addPort,
			What: "this peer has no RTSP port, so an RTSP client of MediaMTX reaches only the streams of that one origin",
		}}
	case isOn && len(lacking) > 0 && !settings.Role.Pulls():
		what := fmt.Sprintf("%d of %d origins have no RTSP port, such as %s, so their streams do not play by RTSP", len(lacking), len(origins), lacking[0].Name())

		return []doctor.Finding{doctor.Warning("rtsp", what, "set -role both, which plays the streams of any origin; or "+addPort)}
	case isOn && len(lacking) > 0 && len(lacking) == len(origins):
		return []doctor.Finding{{
			Check: "rtsp", Level: doctor.Unknown, What: "players work, but encoders are refused, because no origin has an RTSP port",
			Do: addPort + "; or publish by RTMP or SRT, or pull the camera with srsx channel add",
		}}
	default:
		return nil
	}
}
