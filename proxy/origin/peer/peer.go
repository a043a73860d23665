// Package peer is the kind of another srsx, which an edge has for its origin.
package peer

import (
	"context"
	"encoding/json"
	"slices"

	"srsx/proxy/origin/kind"
)

// Kind implements [kind.Kind].
type Kind struct {
	// Products is the union of all products. A peer tells which habits its origins have, but not whose they are.
	Products *kind.Dialect
}

// Name implements [kind.Kind].
func (Kind) Name() string { return "srsx" }

// RefusesStrangers implements [kind.WithOwnGuard]. A peer is meant to be public, and its own doctor looks at its origins.
func (Kind) RefusesStrangers(context.Context, kind.Client) bool { return true }

// Identify implements [kind.Kind]. All peers give the same server id, so the identity has none.
func (Kind) Identify(_ context.Context, _ kind.Client, g kind.Greeting) (kind.Identity, bool) {
	var answer struct {
		Data struct {
			Name, Version string
			Features      []string
		}
	}
	_ = json.Unmarshal(g.Body, &answer) // other servers send no JSON
	id := kind.Identity{Version: kind.ParseVersion(answer.Data.Version), Features: answer.Data.Features}
	if g.Connect["srs_server"] == "srsx" {
		id.Features = []string{kind.FeatureEmptyNames} // RTMP tells none, so the peer itself decides about an app without a name
		return id, true
	}
	return id, answer.Data.Name == "srsx"
}

// Dialect implements [kind.Kind]. A peer takes SRS's addresses, and those of its own origins.
func (k Kind) Dialect(id kind.Identity) kind.Dialect {
	d := kind.Dialect{
		Playlists:    kind.Either,
		OnePartPaths: slices.Contains(id.Features, kind.FeatureOnePartPaths),
		EmptyNames:   slices.Contains(id.Features, kind.FeatureEmptyNames),
		PlaysEmptyID: slices.Contains(id.Features, kind.FeaturePlaysEmptyID),
		LooseQueries: slices.Contains(id.Features, kind.FeatureLooseQueries),
		ChecksTokens: slices.Contains(id.Features, kind.FeatureURLTokens),
	}

	if slices.Contains(id.Features, kind.FeatureFolders) {
		d.FolderFiles = k.Products.FolderFiles
	}
	if slices.Contains(id.Features, kind.FeatureURLLogins) {
		d.LoginParameters = k.Products.LoginParameters
		d.TokenParameters = k.Products.TokenParameters
	}

	return d
}

// Streams implements [kind.Kind]. A peer finds the streams of its origins itself.
func (Kind) Streams(context.Context, kind.Client, func(kind.Stream)) (kind.Identity, error) {
	return kind.Identity{}, kind.ErrUnsupported
}

// Load implements [kind.Kind]. A peer's summaries are those of its origins.
func (Kind) Load(context.Context, kind.Client) (kind.Load, error) {
	return kind.Load{}, kind.ErrUnsupported
}
