package discovery

import (
	"path"
	"strings"

	"srsx/lb"
)

// splitByToken maps listed streams to ours where a slash in a token has changed the name: SRS lists
// live/cam?key=a/b as the stream b of the app live/cam. Then our own name is missing from the list.
func splitByToken(listed, ours []lb.Stream) map[lb.Stream]lb.Stream {
	pathOf := func(s lb.Stream) string { return s.App + "/" + withoutExt(s.Name) }
	missing := make(map[string]lb.Stream, len(ours))
	for _, s := range ours {
		missing[pathOf(s)] = s
	}
	for _, s := range listed {
		delete(missing, pathOf(s))
	}
	split := make(map[lb.Stream]lb.Stream)
	for _, s := range listed {
		if own, ok := missing[withoutExt(s.App)]; ok {
			split[s] = own
		}
	}
	return split
}

// StreamBeforeToken is [splitByToken] for one url of SRS's API, [vhost]/app/name. It returns the placed
// stream that the url's app names, unless the url itself is placed.
func (f *Finder) StreamBeforeToken(url string) (lb.Stream, bool) {
	vhost, whole, _ := strings.Cut(url, "/")
	if strings.Count(whole, "/") < 2 {
		return lb.Stream{}, false
	}
	placed := func(text string) (lb.Stream, bool) {
		app, name := path.Split(text)
		s, valid := f.streamOfSRS(Text(vhost), Text(app), Text(name))
		_, _, isPlaced := f.config.Balancer.Lookup(s)
		return s, valid && isPlaced
	}
	if _, ok := placed(whole); ok {
		return lb.Stream{}, false
	}
	return placed(path.Dir(whole))
}
