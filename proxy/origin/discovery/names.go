package discovery

import (
	"bytes"
	"encoding/json"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/session/identify"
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
	plainApp := WithoutQuery(string(app))
	plainName := WithoutQuery(string(name))
	target, err := identify.VHosts{}.Identify(identify.Parts{Path: plainApp + "/" + plainName})
	target.Stream.VHost = f.config.VHostOf(string(vhost))
	return target.Stream, err == nil && plainApp != "" && plainName != ""
}

// srsKey is equal for the names that SRS takes for one stream: it ignores any extension. It is also
// equal for one of our streams and what [Finder.streamOf] makes of its name.
func srsKey(s lb.Stream) lb.Stream {
	s.App = WithoutQuery(s.App)
	s.Name = withoutExt(WithoutQuery(s.Name))
	return s
}

func withoutExt(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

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
	for s := range splitByToken(listed, ours) {
		claimed[srsKey(s)] = true
	}
	return claimed
}
