package detect

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/generic"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/origin/peer"
	"srsx/proxy/origin/srs"
)

// Kinds returns all kinds, in the order in which they are tried. A peer also answers as SRS does, and
// the last kind accepts every origin.
func Kinds() []kind.Kind {
	return []kind.Kind{peer.Kind{}, srs.Kind{}, mediamtx.Kind{}, generic.Nginx{}, generic.Kind{}}
}

// Named returns the kind with a name, in any case. It returns nil for "" and "auto".
func Named(name string) (kind.Kind, error) {
	names := []string{"auto"}
	for _, k := range Kinds() {
		if strings.EqualFold(name, k.Name()) {
			return k, nil
		}
		names = append(names, k.Name())
	}
	if name == "" || strings.EqualFold(name, "auto") {
		return nil, nil // no kind is set
	}
	return nil, fmt.Errorf("%q is not one of %s", name, strings.Join(names, ", "))
}

// Ask asks for an origin's profile. configured is its kind, or nil. It fails only if the origin does not
// answer: by its API if it has one, else by HTTP or RTMP.
func Ask(ctx context.Context, c kind.Client, configured kind.Kind) (kind.Profile, error) {
	endpoints := c.Origin.Endpoints
	greeting, err := c.Greet(ctx)
	lacksHTTP := len(endpoints.API) == 0 && (len(endpoints.HTTP) == 0 || err != nil)
	if lacksHTTP && len(endpoints.RTMP) > 0 {
		greeting, err = greetRTMP(ctx, c.Uplink, endpoints.RTMP[0])
	}
	if err != nil {
		return kind.Profile{}, fmt.Errorf("identify origin %s: %w", c.Origin.Name(), err)
	}
	candidates := Kinds()
	if configured != nil {
		candidates = []kind.Kind{configured}
	}
	for _, k := range candidates {
		if id, ok := k.Identify(ctx, c, greeting); ok {
			return profileOf(k, id), nil
		}
	}
	return profileOf(configured, kind.Identity{}), nil
}

func profileOf(k kind.Kind, id kind.Identity) kind.Profile {
	return kind.Profile{Kind: k, Identity: id, Dialect: k.Dialect(id), Known: true}
}

// unasked returns the profile of an origin that has not answered.
func unasked(configured kind.Kind) kind.Profile {
	if configured != nil {
		return profileOf(configured, kind.Identity{})
	}
	return kind.Profile{Kind: generic.Kind{}}
}

// isSettled reports whether all addresses of an origin are known. A peer may still wait for its own origins.
func isSettled(p kind.Profile) bool {
	return p.Known && !slices.Contains(p.Features, kind.FeatureUnsettled)
}

// None stands in for a [Detector] that asks no origin.
type None struct{}

// Of returns the profile of an origin that has not answered.
func (None) Of(lb.Origin) kind.Profile { return unasked(nil) }

// Fleet returns a fleet with only SRS's addresses.
func (None) Fleet() kind.Fleet { return kind.Fleet{} }

// union returns a dialect with each address that one of two origins takes.
func union(a, b kind.Dialect) kind.Dialect {
	all := kind.Dialect{OnePartPaths: a.OnePartPaths || b.OnePartPaths, EmptyNames: a.EmptyNames || b.EmptyNames, IsFolderFile: a.IsFolderFile}
	all.LooseQueries = a.LooseQueries || b.LooseQueries
	all.URLLogins = a.URLLogins || b.URLLogins
	all.NoG711 = a.NoG711 || b.NoG711
	all.NoH265 = a.NoH265 || b.NoH265
	if all.IsFolderFile == nil {
		all.IsFolderFile = b.IsFolderFile // only one product has folders
	}
	return all
}

// anyDialect returns what an unknown origin may take.
func anyDialect() (all kind.Dialect) {
	for _, k := range Kinds() {
		all = union(all, k.Dialect(kind.Identity{}))
	}
	return all
}
