package srt

import (
	"cmp"
	"regexp"
	"strings"

	"srsx/proxy/session/identify"
	"srsx/proxy/srt/wire"
)

// Defaults complete a stream ID, like SRS's default_streamid, default_app and default_mode. The
// origin gets the completed ID, so that it serves the stream and direction that were admitted.
type Defaults struct {
	// StreamID replaces an empty one. Default: publish live/livestream.
	StreamID string
	// App is for a name without one. Default: live.
	App string
	// Mode is "publish" or "request", for a short ID: one without "#!::". Any other value
	// admits a player.
	Mode string
	// Guarded reports whether publishers need permission. If not, and without a mode, a short ID
	// passes unchanged, because other origins have short forms of their own. Optional.
	Guarded func() bool
}

// streamPath matches the path of a stream ID in its long or its short form.
var streamPath = regexp.MustCompile(`^#!::(?:.*,)?r=([^,?&;]+)|^([^#?][^?]*)`)

// completePath adds the app, and drops a leading slash, which SRS would read as an empty app: no other
// protocol can name that stream.
func (d Defaults) completePath(id string) string {
	found := streamPath.FindStringSubmatch(id)
	if found == nil {
		return id
	}
	written := found[1] + found[2]
	path := strings.TrimLeft(written, "/")
	if d.App != "" && path != "" && !strings.Contains(path, "/") {
		path = d.App + "/" + path
	}
	return strings.TrimSuffix(found[0], written) + path + id[len(found[0]):]
}

func (d Defaults) complete(id string) string {
	id = cmp.Or(id, d.StreamID, "#!::r=live/livestream,m=publish")
	if wire.HasAction(id) {
		return id // it names its direction, and MediaMTX has no default app
	}
	id = d.completePath(id)
	mode := d.Mode
	if mode != "publish" && d.Guarded != nil && d.Guarded() {
		mode = "request"
	}
	lacksMode := mode != "publish" && mode != "request"
	if strings.HasPrefix(id, "#!:") || lacksMode {
		return id
	}
	path, query, _ := strings.Cut(id, "?")
	return strings.TrimSuffix("#!::r="+path+",m="+mode+","+query, ",")
}

// CheckStreamID returns an error unless id names a stream.
func CheckStreamID(id string) error {
	_, err := identifyCaller(identify.VHosts{}, id)
	return err
}
