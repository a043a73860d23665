package identify

import (
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
)

// Placements looks a stream up without placing it.
type Placements interface {
	Lookup(s lb.Stream) (lb.Placement, lb.Origin, bool)
}

func isPublished(placements Placements, s lb.Stream) bool {
	placement, _, placed := placements.Lookup(s)
	return placed && placement.Publishing
}

// OtherNames returns the other keys that the stream of a request may have, the most likely first.
// SRS drops any extension of a name, and appends to the name what follows a slash in the
// parameters. Other origins, and earlier releases of srsx, keep extensions and decode escapes.
//
// These only find the stream's origin. What a client needs permission for is in [proxy.Spelling].
func OtherNames(r proxy.Request) (names []lb.Stream) {
	add := func(vhost, path string) {
		s, ok := streamAt(vhost, path)
		for _, name := range []lb.Stream{s, {VHost: vhost, App: s.App, Name: TrimMediaExt(s.Name)}} {
			if ok && name != r.Stream && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	written := r.AsWritten()
	_, last, hasSlash := strings.CutLast(r.Query, "/")
	last, _ = splitQuery(last)
	if written == r.Stream && len(r.Aliases) == 0 && !hasSlash && isSimple(written) {
		return nil
	}
	all := slices.Concat([]lb.Stream{written}, r.Aliases, []lb.Stream{r.Stream})
	for _, s := range all {
		add(s.VHost, s.App+"/"+s.Name)
	}
	for _, s := range all {
		add(s.VHost, Unescape(s.App+"/"+s.Name))
		if name := stem(s.Name); name != "" {
			add(s.VHost, s.App+"/"+name)
		}
		if hasSlash {
			add(s.VHost, s.App+"/"+s.Name+"/"+stem(last))
		}
	}
	return names
}

func stem(name string) string {
	name, _, _ = strings.CutLast(name, ".")
	return name
}

// Resolve chooses the key of a request whose own stream is not published. A player goes to the first
// of its [OtherNames] that is published. Any client goes to a placement that awaits its publisher
// under the key of an earlier release.
func Resolve(r proxy.Request, placements Placements) proxy.Request {
	others := OtherNames(r)
	if len(others) == 0 || isPublished(placements, r.Stream) {
		return r
	}
	_, _, ownPlaced := placements.Lookup(r.Stream)
	at := slices.IndexFunc(others, func(s lb.Stream) bool {
		placement, _, placed := placements.Lookup(s)
		if placed && placement.Publishing {
			return !r.Publish
		}
		return placed && !ownPlaced && Canonical(s) == Canonical(r.Stream)
	})
	if at >= 0 {
		r.Written = r.AsWritten()
		r.Stream = others[at]
	}
	return r
}

// Canonical returns the name that rules and signatures use: without escapes and media extension. It
// is equal for the keys that releases give to one address.
func Canonical(s lb.Stream) lb.Stream {
	s = Decoded(s)
	s.Name = TrimMediaExt(s.Name)
	return s
}
