package discovery

import (
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
)

// Text is a name as an origin wrote it.
type Text = kind.Text

// streamOfSRS is [Config.StreamOf] for the names in SRS's hooks and API.
func (f *Finder) streamOfSRS(vhost, app, name Text) (s lb.Stream, ok bool) {
	written, ok := srs.PathOf(app, name)
	if !ok {
		return lb.Stream{}, false
	}
	return f.config.StreamOf(string(vhost), written)
}

// keyAt is equal for the names that an origin takes for one stream. It is also equal for one of our
// streams and what [Config.StreamOf] makes of its name.
func keyAt(d kind.Dialect, s lb.Stream) lb.Stream {
	s.App = srs.WithoutQuery(s.App)
	s.Name = srs.WithoutQuery(s.Name)
	if !d.DottedNames {
		s.Name = withoutExt(s.Name)
	}
	return s
}

func withoutExt(name string) string { return strings.TrimSuffix(name, path.Ext(name)) }

// claims returns the [keyAt] of each of our streams at an origin with the listed streams. SRS uses
// its default vhost in place of one that it lacks.
func claims(d kind.Dialect, listed, ours []lb.Stream) map[lb.Stream]bool {
	claimed := make(map[lb.Stream]bool, len(listed))
	for _, s := range listed {
		claimed[keyAt(d, s)] = false
	}
	for _, s := range ours {
		key := keyAt(d, s)
		if _, isListed := claimed[key]; !isListed {
			key.VHost = lb.DefaultVHost
		}
		claimed[key] = true
	}
	for s := range splitByToken(listed, ours) {
		claimed[keyAt(d, s)] = true
	}
	return claimed
}
