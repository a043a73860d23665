// Package generic has the kinds of RTMP servers that need nothing special: nginx-rtmp, and any other.
package generic

import (
	"context"
	"strings"

	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
)

// Kind is any RTMP server. If it has an API, that is taken for SRS's, as a fork of SRS has it.
type Kind struct{}

// Name implements [kind.Kind].
func (Kind) Name() string { return "generic" }

// Identify implements [kind.Kind]. It accepts every origin.
func (Kind) Identify(context.Context, kind.Client, kind.Greeting) (kind.Identity, bool) {
	return kind.Identity{}, true
}

// Dialect implements [kind.Kind]. The origin itself decides about an app without a name.
func (Kind) Dialect(kind.Identity) kind.Dialect { return kind.Dialect{EmptyNames: true} }

// Streams implements [kind.Kind].
func (Kind) Streams(ctx context.Context, c kind.Client, add func(kind.Stream)) (kind.Identity, error) {
	return srs.Kind{}.Streams(ctx, c, add)
}

// Load implements [kind.Kind].
func (Kind) Load(ctx context.Context, c kind.Client) (kind.Load, error) {
	return srs.Kind{}.Load(ctx, c)
}

// Nginx is nginx with its RTMP module.
type Nginx struct{ Kind }

// Name implements [kind.Kind].
func (Nginx) Name() string { return "nginx-rtmp" }

// Identify implements [kind.Kind]. The version is that of nginx. Other servers have copied its answer to
// RTMP's connect, so only HTTP tells.
func (Nginx) Identify(_ context.Context, _ kind.Client, g kind.Greeting) (kind.Identity, bool) {
	product, version, _ := strings.Cut(g.Header.Get("Server"), "/")
	return kind.Identity{Version: kind.ParseVersion(version)}, product == "nginx"
}

// Dialect implements [kind.Kind].
func (n Nginx) Dialect(id kind.Identity) kind.Dialect {
	d := n.Kind.Dialect(id)
	d.NoFLV = true
	d.NoH265 = true
	d.MayRename = true
	return d
}
