package identify

import (
	"path"
	"strings"
)

// SRT is the host, the path and the parameters of a stream ID.
type SRT Parts

// srtKeys name the stream and the direction in a stream ID.
func srtKeys() []string { return []string{"r", "m", "h"} }

func (a SRT) read(v VHosts) (Target, error) {
	a.Path = escapeSeparators(a.Path)

	t, err := Parts(a).readWithout(v, srtKeys())
	if err != nil {
		return t, err
	}

	t.addForms(splitAfterFirst(cleanPath(a.Path))) // older SRS splits it there
	if strings.Contains(a.Path, " ") {             // SRS removes spaces by all protocols but this one
		t.Upstream.App, t.Upstream.Name = path.Split(cleanPath(a.Path))
		t.Upstream.App = strings.TrimSuffix(t.Upstream.App, "/")
	}

	return t, nil
}

// OriginSRTQuery is [VHosts.OriginQuery] for SRT.
func (v VHosts) OriginSRTQuery(query string) string { return v.OriginQuery(query, srtKeys()...) }

// PlaysEmptyID reports whether the origins take an SRT caller without a stream ID for a player.
func (v VHosts) PlaysEmptyID() bool { return v.fleet().Known.PlaysEmptyID }
