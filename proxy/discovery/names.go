package discovery

import (
	"bytes"
	"encoding/json"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/identify"
)

// Text is a JSON string that keeps bytes which are not UTF-8. SRS writes names as they came.
type Text string

// UnmarshalJSON takes a string without escapes as it is.
func (t *Text) UnmarshalJSON(b []byte) error {
	if len(b) < 2 || b[0] != '"' || bytes.ContainsRune(b, '\\') {
		return json.Unmarshal(b, (*string)(t))
	}
	*t = Text(b[1 : len(b)-1])
	return nil
}

// streamOf returns the key that players of an origin's stream get. ok is false if they cannot name it.
func (f *Finder) streamOf(vhost, app, name Text) (s lb.Stream, ok bool) {
	target, err := identify.VHosts{}.Identify(identify.Parts{Path: string(app + "/" + name)})
	target.Stream.VHost = f.config.VHostOf(string(vhost))
	return target.Stream, err == nil && app != "" && name != ""
}

// srsKey is equal for the names that SRS takes for one stream: it ignores any extension.
func srsKey(s lb.Stream) lb.Stream {
	s.Name = strings.TrimSuffix(s.Name, path.Ext(s.Name))
	return s
}

// claims returns the [srsKey] of each of our streams at an origin with the listed streams. SRS uses
// its default vhost in place of one that it lacks.
func claims(listed, ours []lb.Stream) map[lb.Stream]bool {
	claimed := make(map[lb.Stream]bool, len(listed))
	for _, s := range listed {
		claimed[srsKey(s)] = false
	}
	for _, s := range ours {
		key := srsKey(s)
		if _, isListed := claimed[key]; !isListed {
			key.VHost = lb.DefaultVHost
		}
		claimed[key] = true
	}
	return claimed
}
