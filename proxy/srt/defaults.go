package srt

import (
	"strings"

	"srsx/proxy/gate/identify"
	"srsx/proxy/srt/wire"
)

// Defaults complete a stream ID, like SRS's default_streamid, default_app and default_mode. Those of an origin have
// no effect, because it always gets a whole ID.
type Defaults struct {
	// StreamID replaces an empty one. Default: live/livestream, in the direction that the origins would choose.
	StreamID string
	// App is for a name without one. Default: live.
	App string
	// Mode is "publish" if a short ID such as live/cam publishes. With any other value it plays.
	Mode string
}

func (d Defaults) emptyID(vhosts identify.VHosts) string {
	switch {
	case d.StreamID != "":
		return d.StreamID
	case vhosts.PlaysEmptyID():
		return "#!::r=live/livestream,m=request"
	default:
		return "#!::r=live/livestream,m=publish"
	}
}

func (d Defaults) complete(id wire.StreamID) wire.StreamID {
	if id.Form == wire.Short && id.Mode == wire.NoMode && d.Mode == "publish" {
		id.Mode = wire.Publish
	}

	name := strings.TrimLeft(id.Path, "/")
	lacksApp := name != "" && !strings.Contains(name, "/")
	if lacksApp && d.App != "" && id.Form != wire.Action { // MediaMTX has no default app
		id.Path = d.App + "/" + name
	}

	return id
}

// CheckStreamID returns an error unless id names a stream.
func CheckStreamID(id string) error {
	_, err := identifyCaller(&Config{}, id)
	return err
}
