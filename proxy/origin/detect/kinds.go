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

// products lists the kinds of media servers, in the order in which they are tried.
func products() []kind.Kind {
	return []kind.Kind{
		srs.Kind{},
		mediamtx.Kind{},
		generic.Nginx{},
		generic.Kind{}, // accepts every origin
	}
}

// Kinds returns all kinds. A peer comes first, because it also answers as SRS does.
func Kinds() []kind.Kind {
	return append([]kind.Kind{peer.Kind{Products: Any()}}, products()...)
}

// Any returns the [kind.Union] of all products. It serves where the origin is unknown, or may be behind another
// peer. Do not change the result.
func Any() *kind.Dialect { return &anyProduct }

var anyProduct = unionOf(products()) //nolint:gochecknoglobals // a constant that each request of HLS reads

func unionOf(kinds []kind.Kind) (all kind.Dialect) {
	for _, k := range kinds {
		all = kind.Union(all, k.Dialect(kind.Identity{}))
	}

	return all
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
