package identify

import (
	"slices"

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

// PossibleAliases are the streams that some origins serve for an ordinary request. SRS drops any
// extension of a name, and appends to the name what follows a slash in the parameters. Other
// origins, and earlier releases of srsx, decode escapes.
func PossibleAliases(r proxy.Request) []lb.Stream {
	t := Target{Stream: r.Stream}
	_, last, hasSlash := cutLast(r.Query, "/")
	last, _ = splitQuery(last)
	for _, s := range append([]lb.Stream{r.Stream}, r.Aliases...) {
		t.AddAlias(s.VHost, Unescape(s.App+"/"+s.Name))
		if name := stem(s.Name); name != "" {
			t.AddAlias(s.VHost, s.App+"/"+name)
		}
		if hasSlash {
			t.AddAlias(s.VHost, s.App+"/"+s.Name+"/"+stem(last))
		}
	}
	return slices.DeleteFunc(t.Aliases, func(s lb.Stream) bool { return slices.Contains(r.Aliases, s) })
}

func stem(name string) string {
	name, _, _ = cutLast(name, ".")
	return name
}

// Resolve completes a request whose own stream is not published. Each of its [PossibleAliases] that
// is placed becomes an alias. A player goes to the first alias that is published. Any client goes
// to a placement that awaits its publisher under the key of an earlier release.
//
// Aliases that are not placed are left out, or a hook that allows exactly john.doe would have to
// allow john too.
func Resolve(r proxy.Request, placements Placements) proxy.Request {
	r.Implied = implied(r, placements)
	possible := PossibleAliases(r)
	if len(possible)+len(r.Aliases) == 0 || isPublished(placements, r.Stream) {
		return r
	}
	possible = slices.DeleteFunc(possible, func(s lb.Stream) bool {
		_, _, placed := placements.Lookup(s)
		return !placed
	})
	r.Aliases = slices.Concat(r.Aliases, possible)
	_, _, ownPlaced := placements.Lookup(r.Stream)
	at := slices.IndexFunc(r.Aliases, func(s lb.Stream) bool {
		placement, _, placed := placements.Lookup(s)
		if placed && placement.Publishing {
			return !r.Publish
		}
		return placed && !ownPlaced && plainKey(s) == plainKey(r.Stream)
	})
	if at >= 0 {
		r.Stream, r.Aliases[at] = r.Aliases[at], r.Stream
	}
	return r
}

// implied returns the readings that only drop an extension or decode a name. SRS's hooks get the name
// as written. A player still needs permission for a reading that is published, or cam.flv would get
// past a hook that guards cam.
func implied(r proxy.Request, placements Placements) (streams []lb.Stream) {
	all := append([]lb.Stream{r.Stream}, r.Aliases...)
	for _, s := range all {
		isWrittenForm := func(written lb.Stream) bool {
			path := written.App + "/" + written.Name
			return len(path) > len(s.App+"/"+s.Name) && plainKey(written) == plainKey(s) && !hasNeedlessEscape(path)
		}
		if slices.ContainsFunc(all, isWrittenForm) && (r.Publish || !isPublished(placements, s)) {
			streams = append(streams, s)
		}
	}
	return streams
}

// plainKey is equal for the keys that releases give to one address.
func plainKey(s lb.Stream) lb.Stream {
	return lb.Stream{VHost: s.VHost, App: Unescape(s.App), Name: TrimMediaExt(Unescape(s.Name))}
}
